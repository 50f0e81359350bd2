/** What the cluster stores about rebalancing. */
import {
  FeatureTable,
  type Change,
  type ClusterView,
  type NodeId,
  type ObjectMeta,
  type ServiceId,
  type TaskId,
} from '#libs/model';

export interface RebalanceState extends ObjectMeta {
  id: 'state';
  /** Set by the user. */
  auto: boolean;
  /** The number of the last move before the user's request. The leader clears it when nothing is left to move. */
  requestedAfter?: number | undefined;
}

export const rebalanceStates = new FeatureTable<RebalanceState>({
  name: 'placement/rebalance',
  isStatus: true,
});

export function rebalanceState(view: ClusterView): Readonly<RebalanceState> | undefined {
  return rebalanceStates.rows(view).get('state');
}

export function changeState(
  view: ClusterView,
  fields: Partial<Pick<RebalanceState, 'auto' | 'requestedAfter'>>,
): Change {
  const before = rebalanceState(view);
  return before
    ? rebalanceStates.patch(before, fields)
    : rebalanceStates.put({ id: 'state', auto: false, ...fields });
}

export const moveStates = ['moving', 'done', 'failed'] as const;

/** Written by the leader, in the same transaction as the new task. Only the last move can be `moving`. */
export interface TaskMove extends ObjectMeta {
  /** The number, padded so that rows are in order. */
  id: string;
  number: number;
  serviceId: ServiceId;
  service: string;
  slot: number;
  oldTask: TaskId;
  newTask: TaskId;
  /** Hostnames. */
  from: string;
  to: string;
  toNodeId: NodeId;
  reason: string;
  state: (typeof moveStates)[number];
  error?: string;
}

export const taskMoves = new FeatureTable<TaskMove>({
  name: 'placement/move',
  isStatus: true,
  events: {
    type: 'rebalance',
    isHistory: true,
    attributes: ({ service, slot, from, to, reason, state, error }) => ({
      name: service,
      task: `${service}.${slot}`,
      from,
      to,
      reason,
      state,
      ...(error === undefined ? {} : { error }),
    }),
  },
});

/** Oldest first. */
export function movesIn(view: ClusterView): Readonly<TaskMove>[] {
  return [...taskMoves.rows(view).all()];
}
