/**
 * The last ten specs of a service. The newest is the service's own spec, with `Service.release` as its entry, so a service that was
 * never updated has no rows. A spec becomes a row when the next one replaces it, and rows never change.
 */
import {
  FeatureTable,
  isJob,
  isWanted,
  managersWithout,
  shownServiceSpec,
  shownTaskSpec,
  wantedReplicas,
  type Change,
  type ClusterView,
  type ObjectMeta,
  type Release,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { isScheduled } from '../cron/labels.js';
import { isOnTrial, isRolloutActive } from '../rollout-status.js';
import { canonical, TemplateComparison } from '../template.js';
import { withoutRolloutLabels } from './restored-spec.js';
import { rolloutsFeature } from './settings.js';
import { isUntried } from './sleeping.js';

export const outcomes = ['in-progress', 'succeeded', 'failed', 'rolled-back', 'superseded'] as const;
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

export function keepsHistory(view: ClusterView): boolean {
  return managersWithout(view, rolloutsFeature).length === 0;
}

/** Oldest first. The last entry is the current spec. */
export function specHistory(view: ClusterView, service: Readonly<Service>): HistoryEntry[] {
  return [...pastSpecsOf(view, service.id), currentEntry(view, service)];
}

function pastSpecsOf(view: ClusterView, id: ServiceId): Readonly<PastSpec>[] {
  return pastSpecs.where(view, 'service', id).toSorted((a, b) => a.number - b.number);
}

function currentEntry(view: ClusterView, service: Readonly<Service>): HistoryEntry {
  const { release, spec, revisionId, createdAtMs, updateStatus } = service;
  const outcome = outcomeOf(view, service);
  return {
    ...(release ?? { number: 1, atMs: view.revisions.get(revisionId)?.createdAtMs ?? createdAtMs }),
    spec,
    outcome,
    ...(outcome === 'failed' && { reason: updateStatus?.message }),
  };
}

/** Read from the tasks where the status does not say: a first deployment has none, and scaling removes it. */
export function outcomeOf(view: ClusterView, service: Readonly<Service>): Outcome {
  const state = service.updateStatus?.state;
  if (isJob(service.spec) || state === 'completed' || state === 'rollback_completed') return 'succeeded';
  if (isScheduled(view, service)) return 'succeeded';
  if (state === 'paused' || state === 'rollback_paused') return 'failed';
  const tasks = view.tasksOfService(service.id);
  if (tasks.length === 0 && (wantedReplicas(service) ?? 0) > 0) return 'in-progress';
  const wanted = tasks.filter(isWanted);
  const templates = new TemplateComparison(view);
  const hasOld = wanted.some((task) => !templates.sameButForConstraints(task.revisionId, service.revisionId));
  if (hasOld || isOnTrial(service) || isUntried(view, service)) return 'in-progress';
  const running = wanted.filter(({ status }) => status.state === 'running').length;
  const needed = isRolloutActive(service) ? wanted.length : Math.min(wanted.length, 1);
  return running >= needed ? 'succeeded' : 'in-progress';
}

export interface SpecChange {
  spec: ServiceSpec;
  author: string;
  atMs: number;
  /** Set if the change is a rollback. */
  rollbackReason?: string;
}

/**
 * The service's next `release`, and the rows to write in the same transaction. Scaling changes neither, and nothing is recorded while a
 * manager is too old to keep the history.
 */
export function recordSpecChange(
  view: ClusterView,
  service: Readonly<Service>,
  { spec, author, atMs, rollbackReason }: SpecChange,
): { release: Release | undefined; rows: Change[] } {
  if (!keepsHistory(view) || essenceOf(spec) === essenceOf(service.spec))
    return { release: service.release, rows: [] };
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
 * Where `undo` goes: the newest spec that succeeded and differs from the current one by more than a restart. After a rollback the search
 * starts below the restored spec, so that repeating `undo` goes further back.
 */
export function lastGoodEntry(history: readonly HistoryEntry[]): HistoryEntry | undefined {
  const current = history.at(-1)!;
  const essence = essenceOf(current.spec, { ForceUpdate: 0 });
  return history.findLast(
    ({ number, outcome, spec }) =>
      number < (current.restores ?? current.number) &&
      outcome === 'succeeded' &&
      essenceOf(spec, { ForceUpdate: 0 }) !== essence,
  );
}

/** The last spec that went with a revision's task template. Its labels describe the program that the revision's tasks run. */
export function specOfRevision(view: ClusterView, service: Readonly<Service>, id: RevisionId): ServiceSpec {
  const { spec, revisionId, previousSpec, previousRevisionId } = service;
  const revision = view.revisions.get(id);
  if (revision === undefined) return spec;
  const templates = new TemplateComparison(view);
  if (templates.sameButForConstraints(id, revisionId)) return spec;
  if (previousSpec && previousRevisionId && templates.sameButForConstraints(id, previousRevisionId))
    return previousSpec;
  const template = canonical(shownTaskSpec(revision.taskTemplate));
  const past = pastSpecsOf(view, service.id).findLast(
    (row) => canonical(shownTaskSpec(row.spec.TaskTemplate)) === template,
  );
  // The revision's own copy of the labels comes last, because it misses later changes to them.
  return past?.spec ?? { ...spec, Labels: revision.serviceLabels, TaskTemplate: revision.taskTemplate };
}

function entryRestoredBy(past: readonly HistoryEntry[], spec: ServiceSpec): HistoryEntry | undefined {
  const [exact, loose] = [essenceOf(spec), essenceOf(withoutRolloutLabels(spec))];
  return (
    past.findLast((row) => essenceOf(row.spec) === exact) ??
    past.findLast((row) => essenceOf(withoutRolloutLabels(row.spec)) === loose)
  );
}

/** Equal for specs that differ only in their number of replicas, or in what clients leave out. */
function essenceOf(spec: Readonly<ServiceSpec>, template: { ForceUpdate?: number } = {}): string {
  const { Mode, TaskTemplate, ...rest } = shownServiceSpec(spec);
  return canonical({ ...rest, Mode: Mode?.ReplicatedJob, TaskTemplate: { ...TaskTemplate, ...template } });
}
