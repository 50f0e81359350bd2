/** `enxame rollout`. */
import { ApiError, type ApiClient } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { warn } from '../output.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage, retryDuringRestart } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import {
  historyLines,
  outcomeLine,
  progressLine,
  rolloutLines,
  type Rollout,
  type RolloutRecord,
} from './rollout-lines.js';
import { unless } from '../deploy/existing-data.js';

interface Output {
  json: boolean;
}

interface Named extends Output {
  id?: string;
}

interface Watched extends Named {
  untilPromotion?: boolean;
}

const pollMs = 250;

export async function showRollout(service: string, options: Watched & { watch: boolean }): Promise<void> {
  const client = apiClient();
  const { id, json, untilPromotion } = options;
  const read = async () => {
    const rollout = await client.call('getRollout', { params: { service } });
    return { rollout, named: id === undefined ? undefined : await namedRecord(client, rollout, id) };
  };
  const isWatching = options.watch || untilPromotion;
  const { rollout, named } = await (isWatching ? retryDuringRestart(read) : read()).catch(
    async (error: unknown) => {
      if (id === undefined || !(error instanceof ApiError) || error.status !== 404) throw error;
      // A rollout's record outlives its service.
      const record = await client.call('getRolloutRecord', { params: { id } });
      if (record.service !== service) throw error;
      return { rollout: undefined, named: record };
    },
  );
  if (!isWatching) {
    if (named !== undefined) process.exitCode = exitCodeOf(named, undefined) ?? 0;
    return print(rollout, named, json);
  }
  const watched = id ?? (await retryDuringOutage(() => watchedId(client, rollout!)));
  await watch(client, rollout ?? { service }, { id: watched, json, untilPromotion });
}

/**
 * If the latest rollout undoes an update that did not succeed, returns that update's ID, because the user wants to know
 * whether the update worked.
 */
async function watchedId(client: ApiClient, { record }: Rollout): Promise<string> {
  if (record.undoes === undefined) return record.id;
  const { id, state } = await client.call('getRolloutRecord', { params: { id: record.undoes } });
  return state === 'rolled-back' || state === 'failed' ? id : record.id;
}

export async function showHistory(service: string, { json }: Output): Promise<void> {
  const history = await apiClient().call('listServiceHistory', { params: { service } });
  if (json) printJson(history);
  else console.log(historyLines(history.entries).join('\n'));
}

export function promote(service: string, options: Named): Promise<void> {
  return command('promoteRollout', 'Promoting', service, options);
}

export function abort(service: string, options: Named): Promise<void> {
  return command('abortRollout', 'Rolling back', service, options);
}

async function command(
  operation: 'promoteRollout' | 'abortRollout',
  action: string,
  service: string,
  { id, json }: Named,
): Promise<void> {
  const client = apiClient();
  const params = { service };
  // Check the ID first, so that one of another service is named as such.
  if (id !== undefined) await namedRecord(client, await client.call('getRollout', { params }), id);
  report(action, await client.call(operation, { params, query: { id } }), json);
}

export async function undo(
  service: string,
  { to, json, detach }: Output & { to?: number; detach: boolean },
): Promise<void> {
  const client = apiClient();
  const rollout = await client.call('undoRollout', { params: { service }, body: { to } });
  if (detach) return report('Rolling back', rollout, json);
  for (const warning of rollout.warnings ?? []) warn(warning);
  if (!json) console.log(headline('Rolling back', rollout));
  const ended = await watch(client, rollout, { id: rollout.record.id, json });
  if (!json && ended.state === 'rolled-back')
    console.log(
      `Another undo may try the same revision. To choose one, see "enxame rollout history ${service}" and add --to.`,
    );
}

async function namedRecord(client: ApiClient, latest: Rollout, id: string): Promise<RolloutRecord> {
  const record = await client.call('getRolloutRecord', { params: { id } });
  if (record.service !== latest.service)
    throw new UserError(`rollout ${id} belongs to service ${record.service}, not to ${latest.service}`);
  return record;
}

/** Prints the service's progress until the rollout `id` and its rollback, if any, have ended. */
async function watch(
  client: ApiClient,
  first: Pick<Rollout, 'service'>,
  { id, json, untilPromotion }: Watched & { id: string },
): Promise<RolloutRecord> {
  const params = { service: first.service };
  for (let shown = ''; ; await sleep(pollMs)) {
    const own = await retryDuringOutage(() => client.call('getRolloutRecord', { params: { id } }));
    const latest = await retryDuringOutage(() => unless(404, client.call('getRollout', { params })));
    const exitCode = untilPromotion && own.waitsFor === 'promotion' ? 0 : exitCodeOf(own, latest);
    if (exitCode !== undefined) {
      process.exitCode = exitCode;
      print(latest, own, json);
      return own;
    }
    const line = latest === undefined ? shown : progressLine(latest);
    if (line !== shown && !json) console.log(line);
    shown = line;
  }
}

function exitCodeOf({ id, state }: RolloutRecord, latest: Rollout | undefined): number | undefined {
  const isGoingBack =
    (state === 'rolled-back' || state === 'failed') &&
    latest?.record.undoes === id &&
    latest.record.state === 'running';
  if (state === 'running' || isGoingBack) return undefined;
  return state === 'succeeded' || state === 'untried' ? 0 : 1;
}

/** `own` is the rollout that was asked about, which may not be the latest. `latest` is absent if the service was removed. */
function print(latest: Rollout | undefined, own: RolloutRecord | undefined, json: boolean): void {
  if (json) return printJson({ ...latest, ...(own && { record: own }) });
  const lines = latest === undefined ? [] : rolloutLines(latest, Date.now());
  if (own !== undefined && own.id !== latest?.record.id)
    lines.push(...(latest ? [''] : []), outcomeLine(own));
  console.log(lines.join('\n'));
}

function report(action: string, rollout: Rollout, json: boolean): void {
  for (const warning of rollout.warnings ?? []) warn(warning);
  if (json) return printJson(rollout);
  console.log(
    `${headline(action, rollout)} To follow the progress: enxame rollout status --watch ${rollout.service} --id ${rollout.record.id}`,
  );
}

function headline(action: string, { service, restores }: Rollout): string {
  return `${action} service ${service}${restores === undefined ? '' : ` to revision ${restores}`}.`;
}
