/** A global service has one slot on every node that its constraints allow. Source: SwarmKit `orchestrator/global`. */
import { isWanted } from '#libs/model';
import { nodeAvailability } from './node-availability.js';
import { isAssigned, hasEnded, isPast } from './task-predicates.js';
import { restartVerdict } from './restart-verdict.js';
import type { ServiceBoard } from './service-board.js';
import { mustFollowVolume } from './volumes/task-volumes.js';

export function planGlobal(board: ServiceBoard): void {
  const { view } = board.input;
  for (const slot of board.sortedSlots()) {
    for (const task of slot.tasks) {
      if (!isWanted(task) || task.nodeId === undefined) continue;
      const node = view.nodes.get(task.nodeId);
      // The restart planner handles tasks whose node is down or removed.
      if (node === undefined || nodeAvailability(view, node.id) === 'down') continue;
      const outOfPlace =
        (nodeAvailability(view, node.id) === 'drained' && !board.staysForJob(task)) ||
        (node.status.state === 'ready' && !board.allowsNode(node)) ||
        board.isCutOff(task) ||
        mustFollowVolume(view, task);
      if (outOfPlace) board.desire(task, 'shutdown');
    }
  }
  const cause = board.slots.size === 0 ? 'create' : 'scale';
  for (const node of view.nodes.all()) {
    if (!board.acceptsGlobalTask(node.id)) continue;
    const slot = board.slots.get(node.id);
    if (slot?.tasks.some(isWanted)) continue;
    const newest = slot && board.lastTask(slot);
    if (slot !== undefined && newest !== undefined && board.isFinished(slot)) {
      // Apply the restart policy now, because it was not applied if the task failed while its node was drained.
      const mayRestart = restartVerdict(board, slot, newest, newest.status.atMs).kind === 'restart';
      if (!mayRestart || !board.isCurrent(newest)) continue;
    }
    // A node runs one task of a global service at a time, because a task that is still stopping may hold ports that the
    // new one needs.
    const stopping = slot?.tasks.findLast(
      (task) => isAssigned(task) && !hasEnded(task) && !isPast(view, task),
    );
    board.create({
      slot: 0,
      nodeId: node.id,
      cause,
      revisionId: board.service.revisionId,
      startGate: stopping && { afterTask: stopping.id },
    });
  }
}
