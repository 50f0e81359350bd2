/** Plans the effect of `promote`, `abort` and `undo` on a service, or throws if the command does not apply. Pure. */
import { findNetwork } from '#libs/docker-api';
import {
  bridgeNetwork,
  EnxameError,
  hostNetwork,
  isJob,
  stackLabel,
  type Change,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import {
  isOnTrial,
  isScheduled,
  lastGoodEntry,
  latestRollout,
  restoredSpec,
  specHistory,
  stableVersion,
  withEarlierImage,
  type HistoryEntry,
} from '#libs/orchestrator';
import { rollbackTarget, type Restoration } from '../../objects/services/service-changes.js';
import { historyOf, isOpen } from '../deployments/deployment-table.js';
import { refusal } from '../refusal.js';

/**
 * Throws if `id` is given and is not the latest rollout. A user who has tested one version must not release or stop
 * another.
 */
export function requireLatest(service: Readonly<Service>, id: string | undefined): void {
  const latest = latestRollout(service);
  if (id === undefined || id === latest.id) return;
  throw new EnxameError(
    'conflict',
    `rollout ${id} is not the latest rollout of service ${service.spec.Name}. The latest is ${latest.id}, to revision ${latest.to.number}`,
  );
}

export function promotion(service: Readonly<Service>, promotedBy: string): Change {
  const { id, version, rollout, revisionId, spec } = service;
  if (rollout?.revisionId !== revisionId || !isOnTrial(service))
    throw refusal(`service ${spec.Name} has no canary or blue-green rollout to promote`);
  const fields = { rollout: { ...rollout, promotedBy } };
  return { op: 'patch', table: 'services', id, ifVersion: version, fields };
}

export function abortTarget(view: ClusterView, service: Readonly<Service>): Restoration {
  const { spec, previousSpec, previousRevisionId, revisionId } = service;
  const { id, kind, state, stage } = latestRollout(service);
  const isUnproven = stableVersion(service)?.revisionId !== revisionId && state !== 'untried';
  if (kind === 'rollback' || !(isUnproven || stage === 'replacing' || stage === 'paused')) {
    throw refusal(
      `service ${spec.Name} has no update to abort. To go back to an earlier revision, run "enxame rollout undo ${spec.Name}"`,
    );
  }
  if (isJob(spec) && !isScheduled(view, service)) {
    const stack = spec.Labels?.[stackLabel] ?? '';
    const command = historyOf(view, stack).some(isOpen)
      ? `enxame stack cancel ${stack} --stop-jobs`
      : `docker service rm ${spec.Name}`;
    throw refusal(
      `service ${spec.Name} is a job, so going back would run its earlier command again. To stop it, run "${command}"`,
    );
  }
  const earlier = previousRevisionId === revisionId ? undefined : previousSpec;
  // A deployment's number of replicas goes back with it, as when it fails. One that was set since then stays.
  const isDeployed = historyOf(view, spec.Labels?.[stackLabel] ?? '').some(({ steps }) =>
    steps.some(({ rolloutId, hasWritten }) => hasWritten && rolloutId === id),
  );
  if (earlier !== undefined && isDeployed) return { ...rollbackTarget(view, service), action: 'abort' };
  return goingBack(
    view,
    service,
    earlier ?? lastGood(view, spec.Name, specHistory(view, service)).spec,
    'abort',
  );
}

function goingBack(
  view: ClusterView,
  { spec }: Readonly<Service>,
  earlier: ServiceSpec,
  action: Restoration['action'],
): Restoration {
  return { spec: withEarlierImage(view, restoredSpec('undo', spec, earlier)), action };
}

export function undoTarget(view: ClusterView, service: Readonly<Service>, to?: number): Restoration {
  const name = service.spec.Name;
  const undoTo = (earlier: ServiceSpec): Restoration => goingBack(view, service, earlier, 'undo');
  const stable = stableVersion(service);
  // An undo that follows an undo goes further back, even before the first has succeeded, but not if it has failed.
  const { kind, state } = latestRollout(service);
  const isUnproven = stable?.revisionId !== service.revisionId && (kind !== 'rollback' || state === 'failed');
  if (to === undefined && stable !== undefined && isUnproven) return undoTo(stable.spec);
  const history = specHistory(view, service);
  const entry =
    to === undefined ? lastGood(view, name, history) : history.find(({ number }) => number === to);
  if (entry === undefined) {
    const numbers = history.map(({ number }) => number).join(', ');
    throw new EnxameError(
      'not-found',
      `service ${name} has no revision ${to} in its history. Available revisions: ${numbers}`,
    );
  }
  if (entry === history.at(-1))
    throw refusal(`nothing to undo: revision ${to} is the current revision of service ${name}`);
  for (const { Target = '' } of entry.spec.TaskTemplate.Networks ?? []) {
    if (Target !== hostNetwork && Target !== bridgeNetwork && findNetwork(view, Target) === undefined)
      throw refusal(`revision ${entry.number} of service ${name} uses network ${Target}, which was removed`);
  }
  return undoTo(entry.spec);
}

function lastGood(view: ClusterView, name: string, history: readonly HistoryEntry[]): HistoryEntry {
  const entry = lastGoodEntry(history, (spec) => withEarlierImage(view, spec) !== spec);
  if (entry !== undefined) return entry;
  const { restores } = history.at(-1)!;
  const [since, choice] = restores
    ? [` before revision ${restores}, which it has returned to`, ', and choose one with --to']
    : ['', ''];
  throw refusal(
    `service ${name} has no earlier revision that succeeded${since}. See "enxame rollout history ${name}"${choice}`,
  );
}
