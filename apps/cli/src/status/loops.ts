/** `enxame debug loops`: what the loops of the cluster's leader did last. */
import type { ReconcilerReport } from '#libs/concurrency';
import { managerLoops } from '#libs/model';
import { callEngine } from '../dev/engine-client.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';
import { span } from './amounts.js';
import { aligned } from './screen.js';
import { chosenSocket } from './status.js';

const answerWaitMs = 5_000;

export async function showLoops({ json }: { json: boolean }): Promise<void> {
  const socketPath = chosenSocket(process.env.DOCKER_HOST);
  const { status, body } = await callEngine({
    socketPath,
    method: 'GET',
    path: managerLoops,
    timeoutMs: answerWaitMs,
  });
  if (status !== 200) throw new UserError(`cannot get the control loops from this node's manager: ${body}`);
  const loops = JSON.parse(body) as ReconcilerReport[];
  if (json) printJson(loops);
  else console.log(loopsScreen(loops).join('\n'));
}

/** Pure. */
export function loopsScreen(loops: readonly ReconcilerReport[]): string[] {
  if (loops.every(({ state }) => state === 'off'))
    return ['This manager is not the leader. `docker node ls` shows the leader.'];
  const rows = loops.map(({ name, state, runs, failures, last }) => [
    name,
    state,
    String(runs),
    String(failures),
    last === undefined ? '-' : `${span(last.agoMs)} ago`,
    last === undefined ? '-' : `${last.tookMs.toFixed(0)} ms`,
    last?.cause ?? '-',
    last?.error ?? '-',
  ]);
  return aligned([['LOOP', 'STATE', 'RUNS', 'FAILED', 'LAST RUN', 'TOOK', 'CAUSE', 'ERROR'], ...rows]);
}
