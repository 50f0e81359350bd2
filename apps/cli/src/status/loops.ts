/** `enxame debug loops`: shows the last run of each of the leader's control loops. */
import type { ReconcilerReport } from '#libs/concurrency';
import { formatSpan, managerLoops } from '#libs/model';
import { aligned } from '../output.js';
import { callEndpoint, unreachable } from '../endpoint/call-endpoint.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';

const answerWaitMs = 30_000;

export async function showLoops({ json }: { json: boolean }): Promise<void> {
  const endpoint = currentEndpoint();
  const { status, body } = await callEndpoint(endpoint, {
    method: 'GET',
    path: managerLoops,
    timeoutMs: answerWaitMs,
  }).catch((error: unknown) => Promise.reject(unreachable(endpoint, error)));
  if (status !== 200) throw new UserError(`cannot get the control loops from this node's manager: ${body}`);
  const loops = JSON.parse(body) as ReconcilerReport[];
  if (json) printJson(loops);
  else console.log(loopsScreen(loops).join('\n'));
}

export function loopsScreen(loops: readonly ReconcilerReport[]): string[] {
  if (loops.every(({ state }) => state === 'off'))
    return ['This manager is not the leader. `docker node ls` shows the leader.'];
  const rows = loops.map(({ name, state, runs, failures, last }) => [
    name,
    state,
    String(runs),
    String(failures),
    last === undefined ? '-' : `${formatSpan(last.agoMs)} ago`,
    last === undefined ? '-' : `${last.tookMs.toFixed(0)} ms`,
    last?.cause ?? '-',
    last?.error ?? '-',
  ]);
  return aligned([['LOOP', 'STATE', 'RUNS', 'FAILED', 'LAST RUN', 'TOOK', 'CAUSE', 'ERROR'], ...rows]);
}
