/** `enxame rebalance`. The leader moves the tasks; this command starts the rebalance and shows its progress. */
import type { ApiClient, Operations } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage } from '../retry-outage.js';

type Plan = Operations['planRebalance']['response'];
type Move = Operations['getRebalance']['response']['moves'][number];

const pollMs = 250;

export async function rebalance({
  dryRun,
  auto,
  json,
}: {
  dryRun: boolean;
  auto?: string;
  json: boolean;
}): Promise<void> {
  const client = apiClient();
  const say = (line: string): void => void (json || console.log(line));
  if (auto !== undefined) {
    const answer = await client.call('setAutoRebalance', { body: { enabled: auto === 'on' } });
    return json ? printJson(answer) : say(`Automatic rebalancing is ${auto}.`);
  }
  const plan = await client.call('planRebalance');
  for (const { service, reason } of plan.skipped) say(`Skipping ${service}: ${reason}.`);
  if (plan.moves.length === 0) say('Nothing to move.');
  if (dryRun || plan.moves.length === 0) {
    for (const move of plan.moves) say(`Would move ${describe(move)}`);
    if (json) printJson(plan);
    return;
  }
  say('Rebalancing continues if you interrupt this command.');
  const moves = await execute(client, say);
  const done = moves.filter(({ state }) => state === 'done').length;
  say(`Moved ${done} ${done === 1 ? 'task' : 'tasks'}.`);
  if (json) printJson({ moves, skipped: plan.skipped });
  if (done < moves.length) process.exitCode = 1;
}

async function execute(client: ApiClient, say: (line: string) => void): Promise<Move[]> {
  const { requestedAfter: after = 0 } = await client.call('startRebalance');
  const seen = new Map<number, Move>();
  for (;;) {
    await sleep(pollMs);
    const { moves, requestedAfter } = await retryDuringOutage(() => client.call('getRebalance'));
    const isOver = requestedAfter !== after;
    // Once our request has finished, any move in progress was started by something else, so skip it.
    for (const move of moves.filter(
      ({ number, state }) => number > after && !(isOver && state === 'moving'),
    )) {
      const before = seen.get(move.number);
      if (before === undefined) say(`Moving ${describe(move)}`);
      if (move.state === 'failed' && before?.state !== 'failed')
        say(`Could not move ${move.task}: ${move.error}`);
      seen.set(move.number, move);
    }
    if (isOver) return [...seen.values()];
  }
}

function describe({ task, from, to, reason }: Plan['moves'][number]): string {
  return `${task} from ${from} to ${to} (${reason})`;
}
