/**
 * The loops that only the leader runs, in order. Each is a pure function from a picture of the store to changes, and
 * each sees what the ones before it want, so that one new service becomes tasks, addresses and places in one entry of
 * the log. They never call each other; what is due is on the agenda, which a new leader begins with everything.
 */
import type {
  Change,
  ClusterView,
  IdSource,
  NodeId,
  ServiceId,
  Task,
  TaskId,
  TaskNetwork,
  TaskStatus,
} from '#libs/model';
import { allocateAttachments, allocateTaskAddresses, planNetworkAllocation } from '#libs/network';
import {
  dataPlacementOf,
  DataPlanner,
  planHostPaths,
  planOrchestration,
  planReplicaNodes,
  planVolumeHomes,
  planVolumeLocations,
  type StoppingWriters,
} from '#libs/orchestrator';
import { fitsInPlaceOf, schedule, type NodeLoads } from '#libs/scheduler';
import { planAutomaticRollback } from '../services/service-changes.js';

export interface LoopInput {
  view: ClusterView;
  nowMs: number;
  /** When this manager became the leader. Absent: long ago. */
  ledSinceMs?: number;
  newId: IdSource;
  scope: Scope;
}

export interface LoopPlan {
  changes: Change[];
  /** When services must be planned again without any change. */
  wakes?: ReadonlyMap<ServiceId, number>;
  /** Services to look at again after any change: they lack what somebody else has. */
  refused?: readonly ServiceId[];
}

export interface Planner {
  name: string;
  plan(input: LoopInput): LoopPlan;
}

export const leaderLoops: readonly Planner[] = [
  // First: a task that is replaced in this pass still tells where its data is.
  {
    name: 'volume recorder',
    plan: ({ view, scope }) => ({
      changes: [planVolumeLocations, planHostPaths, planReplicaNodes].flatMap((plan) =>
        plan(view, scope.services),
      ),
    }),
  },
  {
    name: 'orchestrator',
    plan: ({ scope: { services, stoppingWriters }, ...input }) => {
      const { changes, wakes, waiting } = planOrchestration(
        {
          ...input,
          fitsInPlaceOf: mayTakePlaceOf,
          planRollback: (service, failure) => planAutomaticRollback(input, service, failure),
          stoppingWriters,
        },
        services,
      );
      return { changes, wakes, refused: waiting };
    },
  },
  {
    name: 'allocator',
    plan: ({ view, nowMs, scope: { services, nodesHaveLeft } }) =>
      planNetworkAllocation(view, nowMs, {
        services: services.flatMap((id) => view.services.get(id) ?? []),
        nodesHaveLeft,
      }),
  },
  { name: 'network attachment allocator', plan: ({ view }) => ({ changes: allocateAttachments(view) }) },
  // After the orchestrator, because a template gives a volume its name only once the task exists.
  {
    name: 'volume home recorder',
    plan: ({ view, scope }) => ({ changes: planVolumeHomes(view, scope.services) }),
  },
  { name: 'scheduler', plan: planPlacements },
];

/** Stopping a task does not help a successor that is pinned to another node. */
const mayTakePlaceOf: typeof fitsInPlaceOf = (view, tasks) => {
  const data = dataPlacementOf(view, tasks.incoming);
  if (data?.wayOut !== undefined && data.nodeIds[0] !== tasks.outgoing.nodeId) return false;
  return fitsInPlaceOf(view, tasks);
};

/** Places waiting tasks; each gets its addresses, and its pinned volumes their home, in the transaction that gives it its node. */
export function planPlacements({ view, nowMs, scope: { loads } }: LoopInput): LoopPlan {
  const data = new DataPlanner(view);
  const { placements, unplaced } = schedule(view, {
    nowMs,
    loads,
    dataOf: data.dataOf,
    onPlaced: data.onPlaced,
  });
  const addresses = allocateTaskAddresses(view, placements);
  const changes: Change[] = [...data.changes(), ...addresses.changes];
  const waiting = new Map<TaskId, string>(addresses.failures);
  for (const { task, explanation } of unplaced) waiting.set(task.id, explanation);
  for (const { task, nodeId, genericResources } of placements) {
    const networks = addresses.networks.get(task.id);
    if (networks === undefined) continue;
    const fields = placedFields(task.nodeId === undefined, { nowMs, nodeId, networks });
    if (genericResources) fields.genericResources = genericResources;
    changes.push({ op: 'patch', table: 'tasks', id: task.id, fields });
  }
  for (const [id, error] of waiting) {
    // Once, when the reason changes: a task that waits for a day must not fill the log.
    if (view.tasks.get(id)?.status.error === error) continue;
    const status: TaskStatus = { state: 'pending', atMs: nowMs, message: 'pending task scheduling', error };
    changes.push({ op: 'patch', table: 'tasks', id, fields: { status } });
  }
  return { changes };
}

function placedFields(
  isChosen: boolean,
  placed: { nowMs: number; nodeId: NodeId; networks: TaskNetwork[] },
): Pick<Task, 'nodeId' | 'networks' | 'status' | 'genericResources'> {
  const { nowMs, nodeId, networks } = placed;
  const message = isChosen
    ? 'scheduler assigned task to node'
    : 'scheduler confirmed task can run on preassigned node';
  return { nodeId, networks, status: { state: 'assigned', atMs: nowMs, message } };
}

export interface Scope {
  /** Ids in ascending order, with those of removed services. */
  services: readonly ServiceId[];
  /** Nodes may have left that had something of the cluster's networks. */
  nodesHaveLeft: boolean;
  /** The load of every node in the view that is planned on. */
  loads: NodeLoads;
  stoppingWriters: StoppingWriters;
}
