/** A pass runs all loops over one view of the store. It has no side effects, and only returns a plan. */
import type { AppliedChange, Change, ClusterView, ServiceId } from '#libs/model';
import { previewChanges } from '#libs/store';
import { foldChanges } from './fold-changes.js';
import type { Planner, LoopInput } from './loops.js';

export interface PassPlan {
  changes: Change[];
  wakes: Map<ServiceId, number>;
  refused: ServiceId[];
  /** True if a loop failed to plan. The other loops still ran. */
  failedLoop: boolean;
}

export function planPass(
  loops: readonly Planner[],
  input: LoopInput,
  onFailure: (loop: Planner, error: unknown) => void,
): PassPlan {
  const plan: PassPlan = { changes: [], wakes: new Map(), refused: [], failedLoop: false };
  const { loads } = input.scope;
  const followed: { before: ClusterView; applied: readonly AppliedChange[] }[] = [];
  let { view, scope } = input;
  let wanted: Change[] = [];
  try {
    for (const loop of loops) {
      if (wanted.length > 0) {
        const { state, applied } = previewChanges(view, wanted, { index: view.index + 1, atMs: input.nowMs });
        followed.push({ before: view, applied });
        loads.follow(state, applied);
        view = state;
        if (applied.some((change) => deletesTaskOfMissingNode(state, change)))
          scope = { ...scope, nodesHaveLeft: true };
        wanted = [];
      }
      try {
        const part = loop.plan({ ...input, view, scope });
        for (const [id, atMs] of part.wakes ?? [])
          plan.wakes.set(id, Math.min(atMs, plan.wakes.get(id) ?? Infinity));
        plan.refused.push(...(part.refused ?? []));
        wanted = part.changes;
        for (const change of wanted) plan.changes.push(change);
      } catch (error) {
        plan.failedLoop = true;
        onFailure(loop, error);
      }
    }
  } finally {
    for (const { before, applied } of followed.toReversed()) loads.follow(before, inverse(applied));
  }
  plan.changes = foldChanges(input.view, plan.changes);
  return plan;
}

/**
 * True if the change deletes a task of a removed node. A task that writes to a volume outlives its node for a while,
 * and the node's addresses are freed only once that task is deleted.
 */
function deletesTaskOfMissingNode(view: ClusterView, change: AppliedChange): boolean {
  if (change.table !== 'tasks' || change.after !== undefined) return false;
  return change.before?.nodeId !== undefined && view.nodes.get(change.before.nodeId) === undefined;
}

function inverse(applied: readonly AppliedChange[]): AppliedChange[] {
  return applied
    .toReversed()
    .map(({ table, id, before, after }) => ({ table, id, before: after, after: before }) as AppliedChange);
}
