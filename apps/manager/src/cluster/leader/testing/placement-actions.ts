/** Simulates the writes of `enxame cron` and `enxame rebalance`, and describes them as `docker events` would. */
import type { ClusterView, ServiceId } from '#libs/model';
import { cronRuns, readCron, RunHistory } from '#libs/orchestrator';
import { changeState, movesIn, taskMoves } from '../../../scheduling/placement/rebalance-tables.js';
import type { World } from './world.js';

export function runNow(world: World, id: ServiceId): void {
  const service = world.service(id);
  const history = new RunHistory(world, service, readCron(world.view, service.spec).job!);
  if (history.start({ trigger: 'manual', scheduledAtMs: world.nowMs }).state === 'running')
    world.commit(history.changes);
  world.settle();
}

export function rebalance(world: World, how: 'now' | 'auto'): void {
  const requestedAfter = movesIn(world.view).findLast(({ state }) => state !== 'moving')?.number ?? 0;
  world.commit([changeState(world.view, how === 'auto' ? { auto: true } : { requestedAfter })]);
  world.settle();
}

export function decisionsBetween(before: ClusterView, after: ClusterView): string[] {
  const runs = [...cronRuns.rows(after).all()]
    .filter(({ id, state }) => cronRuns.rows(before).get(id)?.state !== state)
    .map(
      ({ service, number, state, reason }) =>
        `${service} run ${number} ${state}${reason ? `: ${reason}` : ''}`,
    );
  const moves = movesIn(after)
    .filter(({ id, state }) => taskMoves.rows(before).get(id)?.state !== state)
    .map(({ service, slot, from, to, state, reason, error }) =>
      state === 'moving'
        ? `${service}.${slot} moves from ${from} to ${to} (${reason})`
        : `move ${state}${error ? `: ${error}` : ''}`,
    );
  return [...runs, ...moves];
}
