/** Derives Docker's events for cluster objects from the store's changes. Pure. */
import {
  wantedReplicas,
  type AppliedChange,
  type ClusterEvent,
  type Config,
  type Network,
  type Node,
  type RowChange,
  type Secret,
  type Service,
  type StoreEvent,
} from '#libs/model';
import { rolloutSettings } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';

export function eventsOf({ atMs, changes }: StoreEvent): ClusterEvent[] {
  return changes.flatMap((change): ClusterEvent | [] => {
    const described = describe(change);
    if (described === undefined || isHousekeeping(change)) return [];
    return {
      Type: described.type,
      Action: change.before === undefined ? 'create' : change.after === undefined ? 'remove' : 'update',
      Actor: { ID: change.id, Attributes: described.attributes },
      scope: 'swarm',
      time: Math.floor(atMs / 1000),
      timeNano: atMs * 1_000_000,
    };
  });
}

function describe(change: AppliedChange): { type: string; attributes: Record<string, string> } | undefined {
  switch (change.table) {
    case 'services':
      return { type: 'service', attributes: serviceAttributes(change) };
    case 'nodes':
      return { type: 'node', attributes: nodeAttributes(change) };
    case 'networks':
      return { type: 'network', attributes: networkAttributes(change.after ?? change.before) };
    case 'secrets':
    case 'configs': {
      const { spec } = (change.after ?? change.before) as Readonly<Secret | Config>;
      const type = change.table === 'secrets' ? 'secret' : 'config';
      return { type, attributes: { name: spec.Name } };
    }
    case 'tasks':
    case 'revisions':
    case 'clusters':
    case 'attachments':
      // Docker has no events for these tables. A task is visible through its container's events.
      return undefined;
    default: {
      const shownAs = (change.after ?? change.before)?.shownAs;
      return shownAs?.isHistory && change.after === undefined ? undefined : shownAs;
    }
  }
}

/** True for the leader's internal bookkeeping, such as allocated addresses, which produces no event. */
function isHousekeeping(change: AppliedChange): boolean {
  const { before, after } = change;
  if (before === undefined || after === undefined) return false;
  switch (change.table) {
    case 'services':
      return (
        isDeepStrictEqual(change.before?.spec, change.after?.spec) &&
        replicasOf(change.before) === replicasOf(change.after) &&
        isDeepStrictEqual(change.before?.updateStatus, change.after?.updateStatus)
      );
    case 'networks':
      return isDeepStrictEqual(change.before?.spec, change.after?.spec);
    default:
      return false;
  }
}

function serviceAttributes({ before, after }: RowChange<Service>): Record<string, string> {
  const service = after ?? before;
  return {
    name: service?.spec.Name ?? '',
    ...changed('image', imageOf(before), imageOf(after)),
    ...changed('replicas', replicasOf(before), replicasOf(after)),
    ...scaleReason({ before, after }),
    ...changed('updatestate', before?.updateStatus?.state, after?.updateStatus?.state),
    ...rolloutAttributes({ before, after }),
  };
}

/**
 * Describes each decision of a rollout that uses the `enxame.rollout` labels. The message has the reason and the
 * numbers.
 */
function rolloutAttributes({ before, after }: RowChange<Service>): Record<string, string> {
  const message = after?.updateStatus?.message;
  if (before === undefined || message === undefined || message === before.updateStatus?.message) return {};
  const hasLabels = [before, after!].some(({ spec }) => rolloutSettings(spec).deadlineMs !== undefined);
  if (!hasLabels && before.updateStatus?.reason === undefined) return {};
  return {
    'rollout.message': message,
    ...(after?.traffic && { 'rollout.percent': String(after.traffic.percent) }),
  };
}

function scaleReason({ before, after }: RowChange<Service>): Record<string, string> {
  const decision = after?.scaleDecisions?.at(-1);
  const isNew = decision !== undefined && !isDeepStrictEqual(decision, before?.scaleDecisions?.at(-1));
  return isNew ? { 'scale.reason': decision.reason } : {};
}

function nodeAttributes({ before, after }: RowChange<Node>): Record<string, string> {
  const node = after ?? before;
  return {
    name: node?.description.hostname ?? '',
    ...changed('state', before?.status.state, after?.status.state),
    ...changed('availability', before?.spec.Availability, after?.spec.Availability),
    ...changed('role', before?.spec.Role, after?.spec.Role),
  };
}

function networkAttributes(network: Readonly<Network> | undefined): Record<string, string> {
  return { name: network?.spec.Name ?? '', type: network?.spec.Driver ?? 'overlay' };
}

function imageOf(service: Readonly<Service> | undefined): string | undefined {
  return service?.spec.TaskTemplate.ContainerSpec?.Image;
}

function replicasOf(service: Readonly<Service> | undefined): string | undefined {
  const replicas = service && wantedReplicas(service);
  return replicas === undefined ? undefined : String(replicas);
}

/** Returns `NAME.old` and `NAME.new` attributes if the value changed in an update. */
function changed(
  name: string,
  before: string | undefined,
  after: string | undefined,
): Record<string, string> {
  if (before === after || (before === undefined && name !== 'updatestate') || after === undefined) return {};
  return { ...(before === undefined ? {} : { [`${name}.old`]: before }), [`${name}.new`]: after };
}
