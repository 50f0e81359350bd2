/**
 * The last ten specs of a service. The newest is the service's own spec, with `Service.release` as its entry, so a service that was
 * never updated has no rows. A spec becomes a row when the next one replaces it, and rows never change.
 */
import {
  FeatureTable,
  shownServiceSpec,
  type Change,
  type ClusterView,
  type ObjectMeta,
  type Release,
  type RevisionId,
  type Rollout,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { canonical, TemplateComparison, templateText, withDigest } from '../template.js';
import { hasUntriedPorts, isProven, latestRollout } from './record.js';
import { withoutRolloutLabels } from './restored-spec.js';

export const outcomes = [
  'in-progress',
  'succeeded',
  'failed',
  'rolled-back',
  'superseded',
  'untried',
] as const;
export type Outcome = (typeof outcomes)[number];

export interface HistoryEntry extends Release {
  spec: ServiceSpec;
  outcome: Outcome;
  /** Why it failed or was rolled back. */
  reason?: string;
}

interface PastSpec extends ObjectMeta, HistoryEntry {
  id: string;
  serviceId: ServiceId;
}

export const pastSpecs = new FeatureTable<PastSpec, never, 'service'>({
  name: 'rollouts/spec',
  isStatus: true,
  indexes: { service: ({ serviceId }) => serviceId },
});

const pastSpecsMax = 9;

/** Oldest first. The last entry is the current spec. */
export function specHistory(view: ClusterView, service: Readonly<Service>): HistoryEntry[] {
  return [...pastSpecsOf(view, service.id), currentEntry(view, service)];
}

export function pastSpecsOf(view: ClusterView, id: ServiceId): Readonly<PastSpec>[] {
  return pastSpecs.where(view, 'service', id).toSorted((a, b) => a.number - b.number);
}

function currentEntry(view: ClusterView, service: Readonly<Service>): HistoryEntry {
  const { release, spec, revisionId, createdAtMs, updateStatus } = service;
  // Skip the `untried` records that scaling this version to 0 adds. They would hide its failure, and an undo may choose
  // an untried version.
  const tried = service.rollouts?.findLast(
    (each) => each.state !== 'untried' || each.to.revisionId !== revisionId,
  );
  const hasFailed = tried?.state === 'failed' && tried.to.revisionId === revisionId;
  const refuted = failedChangeOf(service);
  const { state, stage, reason } = refuted ?? (hasFailed ? tried : latestRollout(service));
  // Scaling a proven version, or checking it again, does not revoke its success.
  const isInDoubt =
    refuted !== undefined || hasUntriedPorts(service) || (hasFailed && tried.code === 'requests');
  const hasSucceeded = isProven(service) && !isInDoubt && (stage === 'watching' || stage === 'replaced');
  const outcome = hasSucceeded ? 'succeeded' : state === 'running' ? 'in-progress' : state;
  return {
    ...(release ?? { number: 1, atMs: view.revisions.get(revisionId)?.createdAtMs ?? createdAtMs }),
    spec,
    outcome,
    ...(outcome === 'failed' && { reason: stage === 'paused' ? (updateStatus?.message ?? reason) : reason }),
  };
}

/**
 * A change that keeps proven tasks can still fail, as with a route to a closed port. Returns its rollout, until a
 * later check of the same spec succeeds.
 */
function failedChangeOf({ rollouts = [], release }: Readonly<Service>): Readonly<Rollout> | undefined {
  const own = rollouts.filter(({ to }) => to.number === release?.number);
  const change = own.find(({ kind, from, to }) => kind === 'check' && from?.number !== to.number);
  const hasFailed = change?.state === 'failed' && change.failedTask === undefined;
  return hasFailed && !own.some(({ state }) => state === 'succeeded') ? change : undefined;
}

interface SpecChange {
  spec: ServiceSpec;
  author: string;
  atMs: number;
  /** Set if the change is a rollback. */
  rollbackReason?: string;
}

/**
 * The service's next `release`, and the rows to write in the same transaction. Scaling changes neither.
 */
export function recordSpecChange(
  view: ClusterView,
  service: Readonly<Service>,
  { spec, author, atMs, rollbackReason }: SpecChange,
): { release: Release | undefined; rows: Change[] } {
  if (essenceOf(spec) === essenceOf(service.spec)) return { release: service.release, rows: [] };
  const past = pastSpecsOf(view, service.id);
  const replaced = currentEntry(view, service);
  if (rollbackReason !== undefined)
    Object.assign(replaced, { outcome: 'rolled-back', reason: rollbackReason });
  else if (replaced.outcome === 'in-progress') replaced.outcome = 'superseded';
  if (service.rollout !== undefined) replaced.steps = service.rollout.results;
  const restored = rollbackReason === undefined ? undefined : entryRestoredBy(past, spec);
  // The last good spec stays, however many bad ones follow it.
  const lastGood = [...past, replaced].findLast(({ outcome }) => outcome === 'succeeded');
  const dropped = past
    .filter((row) => row !== lastGood)
    .slice(0, Math.max(0, past.length + 1 - pastSpecsMax));
  return {
    release: {
      number: replaced.number + 1,
      atMs,
      author,
      ...(restored && { restores: restored.restores ?? restored.number }),
    },
    rows: [
      pastSpecs.put({ ...replaced, id: `${service.id}.${replaced.number}`, serviceId: service.id }),
      ...dropped.map(({ id }) => pastSpecs.delete(id)),
    ],
  };
}

/**
 * Returns the target of `undo`: the newest spec that succeeded and differs from the current one by more than a restart.
 * A restart after its tag has moved is a release, which `ranOtherImage` tells.
 * After a rollback the search starts below the restored spec, so that repeating `undo` goes further back. If no spec
 * succeeded, falls back to one that never failed.
 */
export function lastGoodEntry(
  history: readonly HistoryEntry[],
  ranOtherImage: (spec: ServiceSpec) => boolean,
): HistoryEntry | undefined {
  const current = history.at(-1)!;
  const essence = essenceOf(current.spec, { ForceUpdate: 0 });
  const earlier = history.filter(
    ({ number, spec }) =>
      number < (current.restores ?? current.number) &&
      (essenceOf(spec, { ForceUpdate: 0 }) !== essence || ranOtherImage(spec)),
  );
  const lastWith = (...wanted: Outcome[]) => earlier.findLast(({ outcome }) => wanted.includes(outcome));
  // The specs of a scheduled service are all untried.
  const good = current.outcome === 'untried' ? lastWith('succeeded', 'untried') : lastWith('succeeded');
  return good ?? lastWith('untried', 'superseded');
}

/**
 * Returns the last spec that had this revision's task template. Its labels describe the program that the revision's
 * tasks run.
 */
export function specOfRevision(view: ClusterView, service: Readonly<Service>, id: RevisionId): ServiceSpec {
  const { spec, revisionId, previousSpec, previousRevisionId } = service;
  const revision = view.revisions.get(id);
  if (revision === undefined) return spec;
  const templates = new TemplateComparison(view);
  if (templates.sameButForConstraints(id, revisionId)) return spec;
  if (previousSpec && previousRevisionId && templates.sameButForConstraints(id, previousRevisionId))
    return previousSpec;
  const template = templateText(revision.taskTemplate);
  const past = pastSpecsOf(view, service.id).findLast(
    (row) => templateText(row.spec.TaskTemplate) === template,
  );
  // The revision's own copy of the labels is the last resort, because it misses later changes to them.
  return past?.spec ?? { ...spec, Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate };
}

function entryRestoredBy(past: readonly HistoryEntry[], spec: ServiceSpec): HistoryEntry | undefined {
  const [exact, loose] = [essenceOf(spec), essenceOf(withoutRolloutLabels(spec))];
  const digest = spec.TaskTemplate.ContainerSpec?.Image?.split('@')[1];
  return (
    past.findLast((row) => essenceOf(row.spec) === exact) ??
    past.findLast((row) => essenceOf(withoutRolloutLabels(row.spec)) === loose) ??
    // A rollback adds a digest if the tag has moved.
    (digest === undefined
      ? undefined
      : past.findLast(
          (row) =>
            templateText(withDigest(row.spec.TaskTemplate, digest)) === templateText(spec.TaskTemplate),
        ))
  );
}

/**
 * Returns a key that is equal for specs that differ only in their number of replicas, or in defaults that clients omit.
 */
function essenceOf(spec: Readonly<ServiceSpec>, template: { ForceUpdate?: number } = {}): string {
  const { Mode, TaskTemplate, ...rest } = shownServiceSpec(spec);
  return canonical({ ...rest, Mode: Mode?.ReplicatedJob, TaskTemplate: { ...TaskTemplate, ...template } });
}
