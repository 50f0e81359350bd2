/** `enxame rollout`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { warn } from '../output.js';
import { printJson } from '../print-json.js';
import { throughOutage } from '../through-outage.js';
import { historyLines, progressLine, rolloutLines, type Rollout } from './rollout-lines.js';

interface Output {
  json: boolean;
}

const pollMs = 250;
const exitCodes: Partial<Record<Rollout['state'], number>> = { completed: 0, 'rolled-back': 1, paused: 1 };

export async function showRollout(
  service: string,
  { json, watch }: Output & { watch: boolean },
): Promise<void> {
  const client = apiClient();
  const read = (): Promise<Rollout> => client.call('getRollout', { params: { service } });
  let rollout = await read();
  if (watch) {
    for (let shown = ''; exitCodes[rollout.state] === undefined; rollout = await throughOutage(read)) {
      const line = progressLine(rollout);
      if (line !== shown && !json) console.log(line);
      shown = line;
      await sleep(pollMs);
    }
    process.exitCode = exitCodes[rollout.state];
  }
  if (json) printJson(rollout);
  else console.log(rolloutLines(rollout, Date.now()).join('\n'));
}

export async function showHistory(service: string, { json }: Output): Promise<void> {
  const history = await apiClient().call('listServiceHistory', { params: { service } });
  if (json) printJson(history);
  else console.log(historyLines(history.entries).join('\n'));
}

export async function promote(service: string, output: Output): Promise<void> {
  report('Promoting', await apiClient().call('promoteRollout', { params: { service } }), output);
}

export async function abort(service: string, output: Output): Promise<void> {
  report('Rolling back', await apiClient().call('abortRollout', { params: { service } }), output);
}

export async function undo(service: string, { to, json }: Output & { to?: number }): Promise<void> {
  const rollout = await apiClient().call('undoRollout', { params: { service }, body: { to } });
  report('Rolling back', rollout, { json });
}

function report(action: string, rollout: Rollout, { json }: Output): void {
  for (const warning of rollout.warnings ?? []) warn(warning);
  if (json) return printJson(rollout);
  const { service, restores } = rollout;
  const target = restores === undefined ? '' : ` to revision ${restores}`;
  console.log(
    `${action} service ${service}${target}. To follow the progress: enxame rollout status --watch ${service}`,
  );
}
