/** Deployments as the API shows them: without specs and registry logins. */
import { isCommandRun, stackLabel, type ClusterView } from '#libs/model';
import { findRollout, keptSnapshots, type StackSnapshot } from '#libs/orchestrator';
import { seesValues, type Access } from '../../api/routing/index.js';
import { changesSince, troubleSince } from './changes-since.js';
import { changesIn } from './data-history.js';
import {
  historyOf,
  isOpen,
  latestDeployments,
  type DataStep,
  type Deployment,
  type NewDeployment,
} from './deployment-table.js';
import type {
  DeploymentDto,
  DeploymentStepDto,
  DeploymentSummaryDto,
  StackDto,
  StackSnapshotDto,
} from './deployments.dto.js';
import { restoredDataAdvice } from './restored-data.js';
import { withoutSharingWarnings } from './shared-volumes.js';

export function presentSummary(row: Readonly<Deployment>): DeploymentSummaryDto {
  const { stack, number, kind, state, reason, author, message, commit, restores, causedBy, undoneBy } = row;
  return {
    stack,
    number,
    kind,
    state,
    reason,
    author,
    message,
    commit,
    restores,
    causedBy,
    undoneBy,
    ...(row.notUp && { notUp: row.notUp }),
    startedAt: new Date(row.createdAtMs).toISOString(),
    endedAt: isOpen(row) ? undefined : new Date(row.endedAtMs ?? row.updatedAtMs).toISOString(),
  };
}

export function presentDeployment(
  access: Access,
  view: ClusterView,
  row: Readonly<Deployment>,
): DeploymentDto {
  const { version, onFailure, cancel, notes } = row;
  const steps = presentSteps(access, view, row);
  const snapshot = presentSnapshot(
    view,
    keptSnapshots(view, row.stack).find(({ takenBy }) => takenBy === row.number),
  );
  const since = changesSince(view, row);
  const doubts = row.steps
    .filter(({ action, hasWritten }) => action !== 'keep' || hasWritten)
    .flatMap(({ rolloutId = '' }) => findRollout(view, rolloutId)?.unconfirmed ?? []);
  const unconfirmed = [...doubts, ...(row.unconfirmed ?? [])].map((doubt) => `Not confirmed: ${doubt}.`);
  const withdrawn = row.steps.flatMap(({ state, announcements = [] }) =>
    ['rolled-back', 'skipped', 'cancelled', 'refused'].includes(state) ? announcements : [],
  );
  const summary = {
    ...presentSummary(row),
    ...(since.length > 0 && { since }),
    ...(unconfirmed.length > 0 && { unconfirmed }),
  };
  return {
    ...summary,
    version,
    onFailure,
    cancelledBy: cancel?.by,
    notes: [
      ...notes.filter((note) => !withdrawn.includes(note)),
      ...unconfirmed,
      ...restoredDataAdvice(view, row),
    ],
    steps,
    snapshot,
  };
}

export function presentSnapshot(
  view: ClusterView,
  row: Readonly<StackSnapshot> | undefined,
): StackSnapshotDto | undefined {
  const changes = row ? changesIn(historyOf(view, row.stack), keptSnapshots(view, row.stack), row) : [];
  return (
    row && {
      takenAt: new Date(row.takenAtMs).toISOString(),
      dataOf: row.dataOf,
      ...(changes.length > 0 && { changedBy: changes.map(({ number }) => number) }),
      copies: row.copies
        .filter(({ isRemoved }) => !isRemoved)
        .map(({ volume, name, node, sizeBytes }) => ({ volume, name, node: node.hostname, sizeBytes })),
    }
  );
}

/** The data step appears as one step for each volume. */
function presentData({ action, state, text, volumes }: DataStep): DeploymentStepDto[] {
  return volumes.map(({ name, text: result }) => ({
    kind: 'volume',
    name,
    action,
    state: result === undefined ? state : 'done',
    text: result ?? text,
    isJob: false,
    warnings: [],
    changes: [],
  }));
}

export function presentSteps(
  access: Access,
  view: ClusterView,
  { steps, changes, data, content }: Pick<NewDeployment, 'steps' | 'changes' | 'data' | 'content'>,
): DeploymentStepDto[] {
  const changesOf = new Map(changes.map((each) => [each.name, each]));
  const shown = steps.map((step) => {
    const { kind, name, action, state, text, isJob = false, rolloutId, warnings = [] } = step;
    const { differences = [], overwrites = [] } = (kind === 'service' && changesOf.get(name)) || {};
    return {
      kind,
      name,
      action,
      state,
      text,
      isJob,
      ...(action === 'remove' &&
        step.hasWritten &&
        !view.services.get(step.objectId!) && { isRemoved: true }),
      rollout: rolloutId,
      evidence:
        state === 'done' && action !== 'keep' ? findRollout(view, rolloutId ?? '')?.evidence : undefined,
      // Hide warnings from callers who may not see values, because a warning may quote a label's value.
      warnings: seesValues(access) ? withoutSharingWarnings({ content, steps }, name, warnings) : [],
      changes: differences.map(({ field, change, before, after }) => ({
        field,
        change,
        ...((seesValues(access) || field === 'image' || field === 'replicas') && { before, after }),
        ...(overwrites.includes(field) && { overwrites: true }),
      })),
    };
  });
  return [...(data ? presentData(data) : []), ...shown];
}

export function presentStacks(input: { view: ClusterView; nowMs: number }): StackDto[] {
  const { view } = input;
  const stacks = new Map<string, StackDto>(
    latestDeployments(view).map((row) => [
      row.stack,
      {
        name: row.stack,
        services: 0,
        deployment: {
          ...presentSummary(row),
          trouble: troubleSince(input, row),
        },
      },
    ]),
  );
  for (const { spec } of view.services.all()) {
    const name = spec.Labels?.[stackLabel];
    if (name === undefined || isCommandRun(spec)) continue;
    const stack = stacks.get(name) ?? { name, services: 0 };
    stacks.set(name, { ...stack, services: stack.services + 1 });
  }
  return [...stacks.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}
