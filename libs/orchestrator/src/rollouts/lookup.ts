/** Looks up rollouts, and archives the records that no longer fit in their service's row. */
import {
  FeatureTable,
  isCommandRun,
  isWanted,
  memoized,
  stackLabel,
  type Change,
  type ClusterView,
  type ObjectMeta,
  type RevisionId,
  type Rollout,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { TemplateComparison } from '../template.js';
import { holdsEarlierPorts, amended, latestRollout, serviceOfRollout } from './record.js';

type Owner = Pick<ServiceSpec, 'Name' | 'Labels'>;

/** Ended rollouts of one service. Rows never change. */
interface ArchivedRollouts extends ObjectMeta {
  /** The ID of its last rollout. */
  id: string;
  serviceId: ServiceId;
  /** The service's name and stack, which decide who may read the row after the service is gone. */
  owner: Owner;
  rollouts: Rollout[];
}

export const archivedRollouts = new FeatureTable<ArchivedRollouts, never, 'service'>({
  name: 'rollout-records/batch',
  indexes: { service: ({ serviceId }) => serviceId },
});

const archiveAtCount = 8;
/** The planners read the latest record and the one before it. */
const keptCount = 2;
const archive = { ageMsMax: 7 * 24 * 3_600_000, rowsMax: 5_000 };

/** As `holdsEarlierPorts`, but also before the leader has planned the change. */
export function usesEarlierPorts(view: ClusterView, service: Readonly<Service>): boolean {
  if (!holdsEarlierPorts(service)) return false;
  if (latestRollout(service).kind !== 'update') return true;
  // An update that will replace tasks looks the same until the leader has planned it. Its tasks keep their own ports.
  const templates = new TemplateComparison(view);
  return view
    .tasksOfService(service.id)
    .every((task) => !isWanted(task) || templates.runsButForConstraints(task, service.revisionId));
}

/** Returns all rollouts of the service that rollout `id` belongs to. The service may have been removed. */
export function rolloutsAround(
  view: ClusterView,
  id: string,
): { owner: Owner; rollouts: readonly Rollout[] } | undefined {
  const service = view.services.get(serviceOfRollout(id));
  const rows = archivedRollouts.where(view, 'service', serviceOfRollout(id));
  const owner = service?.spec ?? rows[0]?.owner;
  const latest = service?.rollouts ?? [];
  return owner && { owner, rollouts: [...rows.flatMap(({ rollouts }) => rollouts), ...latest] };
}

/** The rollouts of the services that were looked up in a view. A stack's history asks for each service's many times. */
const lookedUpIn = memoized((_view: ClusterView) => new Map<ServiceId, readonly Rollout[]>());

export function findRollout(view: ClusterView, id: string): Readonly<Rollout> | undefined {
  const [lookedUp, serviceId] = [lookedUpIn(view), serviceOfRollout(id)];
  if (!lookedUp.has(serviceId)) lookedUp.set(serviceId, rolloutsAround(view, id)?.rollouts ?? []);
  return lookedUp.get(serviceId)!.find((rollout) => rollout.id === id);
}

/**
 * Returns the last version that was proven. `spec-update.ts` ensures that this is the service's current or previous
 * spec.
 */
export function stableVersion(
  service: Readonly<Service>,
): { spec: ServiceSpec; revisionId: RevisionId } | undefined {
  const { spec, revisionId, previousSpec, previousRevisionId, stableRevisionId } = service;
  if (stableRevisionId === revisionId) return { spec, revisionId };
  const isPrevious =
    previousSpec && stableRevisionId !== undefined && stableRevisionId === previousRevisionId;
  return isPrevious ? { spec: previousSpec, revisionId: stableRevisionId } : undefined;
}

/** Splits a long list of records into those that stay on the service and a row for the rest. Both must go into one transaction. */
export function archiveOldest(
  service: Readonly<Service>,
  rollouts: Rollout[],
): { rollouts: Rollout[]; rows: Change[] } {
  const rows = rollouts.length < archiveAtCount ? [] : rowOf(service, rollouts.slice(0, -keptCount));
  return { rollouts: rows.length === 0 ? rollouts : rollouts.slice(-keptCount), rows };
}

/** Must be written in the transaction that removes the service. */
export function archiveAll(service: Readonly<Service>, nowMs: number): Change[] {
  if (service.rollouts === undefined || isCommandRun(service.spec)) return [];
  const ending = { state: 'superseded', reason: 'the service was removed', endedAtMs: nowMs } as const;
  return rowOf(service, amended(service, ending).rollouts!);
}

function rowOf({ id: serviceId, spec }: Readonly<Service>, rollouts: Rollout[]): Change[] {
  const stack = spec.Labels?.[stackLabel];
  const owner = { Name: spec.Name, ...(stack !== undefined && { Labels: { [stackLabel]: stack } }) };
  return [archivedRollouts.put({ id: rollouts.at(-1)!.id, serviceId, owner, rollouts })];
}

export function planArchiveTrim(view: ClusterView, nowMs: number): Change[] {
  return [...archivedRollouts.rows(view).all()]
    .sort((a, b) => b.version - a.version)
    .filter(({ createdAtMs }, at) => at >= archive.rowsMax || nowMs - createdAtMs > archive.ageMsMax)
    .map(({ id }) => archivedRollouts.delete(id));
}
