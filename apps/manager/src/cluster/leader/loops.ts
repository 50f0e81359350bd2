/**
 * The leader's planning loops, in order. Each is a pure function from a view of the store to changes, and sees the
 * changes of the loops before it. So a new service gets its tasks, addresses and nodes in one log entry. The loops
 * never call each other. The agenda tracks the services that are due, and a new leader starts with all services on it.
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
  roomForPromotions,
  type PlanningInput,
  type StoppingWriters,
  type Term,
} from '#libs/orchestrator';
import { fitsInPlaceOf, schedule, type NodeLoads } from '#libs/scheduler';
import { planAutomaticRollback } from '../../objects/services/service-changes.js';
import {
  comingSpecs,
  awaitsVerdict,
  isBeingDeployed,
  isDeployedJob,
  isNeededByJob,
} from '../../releases/deployments/deployment-table.js';

export interface LoopInput {
  view: ClusterView;
  nowMs: number;
  /**
   * Identifies the stored times that come from an earlier leader's clock. If absent, all count as this leader's own.
   */
  term?: Term;
  newId: IdSource;
  scope: Scope;
  entrancesOf?: PlanningInput['entrancesOf'];
}

export interface LoopPlan {
  changes: Change[];
  /** When each service must be planned again even if nothing changes. */
  wakes?: ReadonlyMap<ServiceId, number>;
  /** Services to plan again after any change, because they wait for something that another service holds. */
  refused?: readonly ServiceId[];
}

export interface Planner {
  name: string;
  plan(input: LoopInput): LoopPlan;
}

export const leaderLoops: readonly Planner[] = [
  // Runs first, so that a task that is replaced in this pass still has its data's location recorded.
  {
    name: 'volume recorder',
    plan: ({ view, scope }) => ({
      changes: [planVolumeLocations, planHostPaths, planReplicaNodes].flatMap((plan) =>
        plan(view, scope.services, awaitsVerdict),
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
          isBeingDeployed,
          isDeployedJob,
          isNeededByJob,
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

/**
 * True if stopping the outgoing task makes room for its successor. False if the successor is pinned to another node.
 */
const mayTakePlaceOf: typeof fitsInPlaceOf = (view, tasks) => {
  const data = dataPlacementOf(view, tasks.incoming);
  if (data?.wayOut !== undefined && data.nodeIds[0] !== tasks.outgoing.nodeId) return false;
  return fitsInPlaceOf(view, tasks, data);
};

/**
 * Places waiting tasks. The transaction that assigns a task's node also allocates its addresses, and records the home
 * node of its pinned volumes.
 */
export function planPlacements({ view, nowMs, scope: { loads } }: LoopInput): LoopPlan {
  const data = new DataPlanner(view, () => comingSpecs(view));
  const { rooms, untilMs } = roomForPromotions(view, nowMs);
  const { placements, unplaced } = schedule(view, {
    nowMs,
    loads,
    dataOf: data.dataOf,
    onPlaced: data.onPlaced,
    keptRoom: rooms,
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
    // Write only when the reason changes, so that a task that waits for a day does not fill the log.
    if (view.tasks.get(id)?.status.error === error) continue;
    const status: TaskStatus = { state: 'pending', atMs: nowMs, message: 'pending task scheduling', error };
    changes.push({ op: 'patch', table: 'tasks', id, fields: { status } });
  }
  const wakes = new Map(untilMs < Infinity ? unplaced.map(({ task }) => [task.serviceId, untilMs]) : []);
  return { changes, wakes };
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
  /** Service IDs in ascending order, including those of removed services. */
  services: readonly ServiceId[];
  /** True if nodes may have been removed that held resources of the cluster's networks. */
  nodesHaveLeft: boolean;
  /** The load of every node in the view that is being planned. */
  loads: NodeLoads;
  stoppingWriters: StoppingWriters;
}
