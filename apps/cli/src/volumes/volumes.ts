/** `enxame volume`. The leader carries out a move; this command starts it and shows its progress. */
import { formatBytes } from '#libs/model';
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { aligned } from '../output.js';
import { apiClient } from '../api.js';
import { printJson } from '../print-json.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { awaitStandbys } from './standby-wait.js';
import { cancelPromotion, readStandbys, standbyCell } from './standbys.js';
import { cancelOperations } from './volume-backups.js';
import {
  askOnTerminal,
  backupLines,
  describeCopy,
  standbyLines,
  waitingLine,
  type VolumeData,
} from './volume-data.js';

type Move = Operations['getVolumeMove']['response'];

const pollMs = 250;
const startWaitMs = 120_000;

export async function listVolumes({ json }: { json: boolean }): Promise<void> {
  const client = apiClient();
  const list = await client.call('listVolumes');
  const standbys = await readStandbys(client);
  if (json) return printJson({ ...list, standbys });
  const standbyOf = (name: string, node: string): string[] => {
    const standby = standbys.find(({ volumes, home }) => volumes.includes(name) && (home ?? node) === node);
    return standbys.length === 0 ? [] : [standby ? standbyCell(standby) : '-'];
  };
  const rows = list.volumes.map(({ name, node, driver, sizeBytes, usedBy }) => [
    name,
    node,
    driver,
    sizeBytes === undefined ? '-' : formatBytes(sizeBytes),
    usedBy.join(', ') || '-',
    ...standbyOf(name, node),
  ]);
  // Add rows for volumes known only from their standby, because their home node may be down or may have lost them.
  for (const standby of standbys)
    for (const name of standby.volumes)
      if (!list.volumes.some((each) => each.name === name && each.node === (standby.home ?? each.node)))
        rows.push([name, standby.home ?? '-', '-', '-', '-', standbyCell(standby)]);
  console.log(
    aligned([
      ['VOLUME', 'NODE', 'DRIVER', 'SIZE', 'USED BY', ...(standbys.length === 0 ? [] : ['STANDBY'])],
      ...rows,
    ]).join('\n'),
  );
  for (const { node, reason } of list.unreachable)
    console.error(`The list of volumes on node ${node} may be incomplete: ${reason}`);
}

export async function moveVolumes(
  names: string[],
  body: { to: string; from?: string; replace: boolean },
): Promise<void> {
  const client = apiClient();
  const [first = '', ...together] = names;
  if (together.length > 0)
    await client.call('moveVolume', { params: { name: first }, body: { ...body, together } });
  const all = new Set(names);
  let hasMoved = false;
  // The loop also visits the volumes that it adds.
  for (const name of all) {
    const isNamed = names.includes(name);
    let move = await (together.length > 0 || !isNamed
      ? readMove(client, name)
      : client.call('moveVolume', { params: { name }, body }));
    if (move.state !== 'done') {
      const added = move.together?.filter((other) => !all.has(other)) ?? [];
      if (added.length > 0)
        console.log(`Also moving ${added.join(', ')}, because services mount these volumes together.`);
      for (const other of added) all.add(other);
      console.log(`Moving volume ${name} from ${move.from} to ${move.to}.`);
      console.log(
        `The move continues if you interrupt this command. To cancel the move: enxame volume cancel ${name}`,
      );
      move = await showProgress(client, move);
      hasMoved = true;
    }
    if (move.state === 'failed') {
      const again = isNamed
        ? 'Run the same command to try again'
        : `To try again: enxame volume move ${name} --to ${move.to}${body.replace ? ' --replace' : ''}`;
      throw new UserError(
        `could not move volume ${name}: ${move.error}. The data on ${move.from} is unchanged. ${again}`,
      );
    }
    console.log(`Volume ${name} is now on ${move.to}.`);
    if (move.replacedVolume)
      console.log(`The volume that was already on ${move.to} has been renamed to ${move.replacedVolume}.`);
    // A standby's handover is recorded as a move without bytes, and turns its source into the next standby.
    if (hasMoved && move.totalBytes > 0)
      console.log(`The source volume is kept. To remove it: enxame volume rm ${name} --node ${move.from}`);
  }
  for (const name of all) await untilStarted(client, name);
  await awaitStandbys(client, [...all]);
}

export async function cancelMove(name: string): Promise<void> {
  // Cancel the promotion first. It may be waiting for a backup, and cancelling that backup would let it start.
  const isCancelled = await cancelPromotion(name).catch(async (error: unknown) => {
    if (error instanceof ApiError && error.status === 409 && (await cancelOperations(name))) return true;
    throw error;
  });
  if (isCancelled || (await cancelOperations(name))) return;
  await apiClient().call('cancelVolumeMove', { params: { name } });
  console.log(`Cancelled the move of volume ${name}.`);
}

function printAbandoned(copies: VolumeData['copies']): void {
  for (const copy of copies) console.log(`  ${describeCopy(copy)}`);
  for (const { node, isReachable } of copies)
    if (!isReachable)
      console.log(`If ${node} is only cut off, it still accepts writes. Switch it off first.`);
}

export async function useVolume(
  name: string,
  { on: node, yes }: { on: string; yes: boolean },
): Promise<void> {
  const client = apiClient();
  const data = await client.call('getVolumeData', { params: { name } });
  const left = data.copies.filter((copy) => copy.node !== node && copy.role === 'current');
  if (left.length > 0) {
    console.log(`Tasks will no longer see what was written only to:`);
    printAbandoned(left);
    for (const line of await standbyLines(client, name, data)) console.log(line);
    const home = data.copies[0]?.node;
    if (data.together !== undefined && home !== node)
      console.log(
        `Services mount it together with ${data.together.join(', ')} on ${home}, and wait until all are on one node. Choose each one's copy on ${node} too, or run: enxame volume move ${data.together.join(' ')} --to ${node}`,
      );
    await askOnTerminal(yes);
  }
  await client.call('setVolumeHome', { params: { name }, body: { node } });
  console.log(
    `The home of volume ${name} is now ${node}. Tasks on other nodes move there at once if the volume is pinned, and otherwise when they are next replaced. The other copies are kept.`,
  );
}

export async function forgetVolume(name: string, { yes }: { yes: boolean }): Promise<void> {
  const client = apiClient();
  const data = await client.call('getVolumeData', { params: { name } });
  const copies = data.copies.filter(({ role }) => role === 'current');
  const withFiles = data.otherNodes ?? copies.flatMap(({ node, isReachable }) => (isReachable ? node : []));
  if (copies.length + withFiles.length > 0 || (data.backup ?? data.standby) !== undefined) {
    console.log(`Tasks may then start with an empty volume ${name}${copies.length > 0 ? ', without:' : '.'}`);
    printAbandoned(copies);
    if (withFiles.length > 0)
      console.log(
        `No files are deleted: a task that starts on ${withFiles.join(' or ')} uses those that volume ${name} has there.`,
      );
    for (const copy of data.copies)
      if (copy.role === 'snapshot') console.log(`There is also ${describeCopy(copy)}.`);
    console.log([...(await standbyLines(client, name, data)), ...backupLines(data, Date.now())].join('\n'));
    await askOnTerminal(yes);
  }
  await client.call('forgetVolumeLocation', { params: { name } });
  console.log(
    `Forgot the location of volume ${name}. If a task is using the volume now, that task's node becomes the new location. Otherwise, the next task to use the volume sets the location.`,
  );
}

/** On a terminal, a step's line is overwritten as it advances. */
async function showProgress(client: ApiClient, first: Move): Promise<Move> {
  let [move, shown] = [first, ''];
  while (move.state !== 'done' && move.state !== 'failed') {
    const line = progressLine(move);
    const overwrite = process.stdout.isTTY && line.startsWith('Copying') && shown.startsWith('Copying');
    if (line !== shown) console.log(overwrite ? `\x1b[A\x1b[K${line}` : line);
    shown = line;
    await sleep(pollMs);
    move = await readMove(client, move.volume);
  }
  return move;
}

function progressLine({ volume, state, isLive, waitsFor, copiedBytes, totalBytes }: Move): string {
  if (waitsFor !== undefined) return waitingLine(waitsFor);
  if (state === 'stopping') return 'Stopping the tasks that use the volume';
  if (state === 'verifying') return 'Finishing the copy';
  // The archive is a little larger than the files.
  const copied = Math.min(copiedBytes, totalBytes);
  return `Copying ${volume}${isLive ? ' while the tasks run' : ''}: ${formatBytes(copied)} of ${formatBytes(totalBytes)} (${Math.floor((100 * copied) / (totalBytes || 1))}%)`;
}

async function untilStarted(client: ApiClient, name: string): Promise<void> {
  const untilMs = performance.now() + startWaitMs;
  for (;;) {
    const [task] = (await readMove(client, name)).waitingTasks;
    if (task === undefined) return;
    if (performance.now() > untilMs || task.needsUser)
      throw new UserError(
        `volume ${name} was moved, but task ${task.name} is not running: ${task.error ?? `it is ${task.state}`}`,
      );
    await sleep(pollMs);
  }
}

function readMove(client: ApiClient, name: string): Promise<Move> {
  return retryDuringOutage(() => client.call('getVolumeMove', { params: { name } }));
}
