/**
 * Records the node on which a pinned service with one replica writes to a host path. The service stays there, and the
 * pinned services of its stack that mount the same path join it. Enxame cannot move such data, so users move the
 * service themselves: a constraint on the node's name or ID overrides the recorded node.
 */
import {
  parseConstraint,
  satisfiesConstraints,
  settingsOf,
  stackLabel,
  type Change,
  type ClusterView,
  type Draft,
  type ServiceId,
  type Task,
} from '#libs/model';
import { dataMountsOf, mayHaveData } from '../task-data.js';
import { isLive, wasPrepared } from '../task-predicates.js';
import { hasPinLabel, keepsEarlierPins, replicasMaxOf } from './pins.js';
import {
  hostPaths,
  isNode,
  presentReference,
  referenceTo,
  resolveNode,
  volumeHomes,
  type HostPath,
  type NodeReference,
} from './tables.js';
import { isMoveUnproven, movedNodeOf, type AwaitsVerdict } from './unproven-moves.js';

/** System paths, which exist on every machine and hold no service data. */
export const systemPaths = /^\/(dev|proc|sys|run|var\/run|lib\/modules|etc\/localtime|etc\/timezone)\//;

/** Stands for the path, which the leader does not know, in a claim for a volume that binds one. */
export const behindVolume = 'behind volume ';

export interface HostPathClaim {
  /** The ID of the service's own row in `hostPaths`. */
  id: string;
  path: string;
  /** Undefined if the path has no data yet. */
  node?: NodeReference | undefined;
  /** The service itself has used the path there, and does not just follow another service. */
  isOwn: boolean;
}

/** `chosen`: rows that are planned, but not stored yet. */
export function hostPathClaimsOf(
  view: ClusterView,
  task: Pick<Task, 'id' | 'serviceId' | 'revisionId' | 'slot' | 'nodeId'> & Partial<Pick<Task, 'status'>>,
  chosen: readonly Draft<HostPath>[] = [],
): HostPathClaim[] {
  const spec = view.services.get(task.serviceId)?.spec;
  if (spec === undefined || !keepsEarlierPins(spec)) return [];
  // The standby label keeps all replicas on one node, with their volumes.
  const isSingle = replicasMaxOf(spec) <= 1;
  if (!isSingle && settingsOf(spec).standby.intervalMs === undefined) return [];
  const constraints = view.revisions.get(task.revisionId)?.taskTemplate.Placement?.Constraints ?? [];
  const allows = ({ node }: Draft<HostPath>): boolean => {
    const known = resolveNode(view, node);
    return known === undefined
      ? !excludesByName(constraints, node)
      : satisfiesConstraints(known, constraints);
  };
  return dataMountsOf(view, task).flatMap(({ key, isWritable, localVolume }) => {
    const path = localVolume === undefined ? key.slice('bind:'.length) : `${behindVolume}${localVolume}/`;
    if (!isWritable || !(localVolume || (isSingle && key.startsWith('bind:'))) || systemPaths.test(path))
      return [];
    const prefix = `${spec.Labels?.[stackLabel] ?? ''}:${path}:`;
    const id = prefix + spec.Name;
    if (!hasPinLabel(spec) && hostPaths.rows(view).get(id) === undefined) return [];
    const stored = hostPaths
      .rows(view)
      .startingWith(prefix)
      .toSorted((a, b) => b.version - a.version);
    // Only its node knows that a volume which was created beforehand binds a host path.
    const isKnown = stored.length > 0 && volumeHomes.rows(view).get(localVolume ?? '')?.isShared;
    if (localVolume && !isKnown && !task.status?.container?.hostVolumes?.includes(localVolume)) return [];
    const rows = [
      ...chosen.filter((row) => row.id.startsWith(prefix)),
      ...stored.filter((row) => counts(view, row)),
    ];
    const own = rows.find(
      (row) => row.id === id && !excludesByName(constraints, presentReference(view, row.node)),
    );
    const moved =
      own === undefined && rows.some((row) => row.id === id) ? movedNodeOf(view, task) : undefined;
    return {
      id,
      path: path.slice(0, -1) || '/',
      node: moved ? referenceTo(moved) : (own ?? rows.find(allows))?.node,
      isOwn: (own ?? moved) !== undefined,
    };
  });
}

function counts(view: ClusterView, { firstTask, node }: Readonly<HostPath>): boolean {
  if (firstTask === undefined) return true;
  const task = view.tasks.get(firstTask);
  return task !== undefined && isLive(task) && task.nodeId === node.id;
}

function excludesByName(constraints: readonly string[], node: NodeReference): boolean {
  const names = new Map([
    ['node.id', node.id],
    ['node.hostname', node.hostname],
  ]);
  return constraints.some((text) => {
    const constraint = parseConstraint(text);
    if ('error' in constraint) return false;
    const name = names.get(constraint.key.toLowerCase())?.toLowerCase();
    return name !== undefined && (name === constraint.value.toLowerCase()) !== (constraint.operator === '==');
  });
}

/**
 * Records the node of each service's oldest prepared task that is live, or else of its latest completed job task. That
 * also adopts tasks from before the label or the upgrade.
 */
export function planHostPaths(
  view: ClusterView,
  services: Iterable<ServiceId>,
  awaitsVerdict: AwaitsVerdict,
): Change[] {
  const changes = new Map<string, Change>();
  for (const serviceId of services) {
    if (!view.revisionsOfService(serviceId).some(mayHaveData)) continue;
    const [task] = view
      .tasksOfService(serviceId)
      .filter((each) => (isLive(each) || each.desiredState === 'complete') && wasPrepared(each))
      .sort(
        (a, b) =>
          Number(isLive(b)) - Number(isLive(a)) || (isLive(a) ? 1 : -1) * (a.createdAtMs - b.createdAtMs),
      );
    const node = view.nodes.get(task?.nodeId ?? '');
    if (task === undefined || node === undefined) continue;
    for (const { id, path } of hostPathClaimsOf(view, task)) {
      const row = hostPaths.rows(view).get(id);
      const place = { node: referenceTo(node) };
      const { container } = task.status;
      // The volume has been created again with other options.
      if (
        path.startsWith(behindVolume) &&
        container &&
        !container.hostVolumes?.includes(path.slice(behindVolume.length))
      ) {
        if (row !== undefined) changes.set(id, hostPaths.delete(id));
      } else if (row === undefined) changes.set(id, hostPaths.put({ id, ...place }));
      else if (
        row.firstTask !== undefined ||
        !(isNode(view, row.node, node.id) || isMoveUnproven(view, task, awaitsVerdict))
      )
        changes.set(id, hostPaths.patch(row, { ...place, firstTask: undefined }));
    }
  }
  return [...changes.values()];
}
