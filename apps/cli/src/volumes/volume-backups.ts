/** `enxame volume backup`, `backups`, `drill` and `restore`. The leader does the work; these commands request it and wait. */
import { ApiError, type ApiClient, type Operations } from '#libs/api-client';
import { cancelledError, dumpFileName, formatBytes, formatDuration, formatSpan } from '#libs/model';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { aligned, printable, warn } from '../output.js';
import { printJson } from '../print-json.js';
import {
  age,
  drillOutcome,
  drillWords,
  volumeBackupLines,
  type BackupState,
} from '../status/volume-backup-lines.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { Comeback } from './comeback.js';
import { awaitStandbys } from './standby-wait.js';
import { askOnTerminal } from './volume-data.js';

type Operation = Operations['getVolumeOperation']['response'];

const pollMs = 250;
/** Every operation waits briefly before it starts, so report the wait only after this many polls. */
const quietPolls = 12;

const time = (at: string): string => at.replace(/\.\d+Z$/, 'Z');
const indented = (text: string): string => text.split('\n').map(printable).join('\n  ');

export async function backUpVolume(name: string, options: { accept: boolean }): Promise<void> {
  const client = apiClient();
  const [doubted] = await doubtedOf(client, [name]);
  const isAsked = doubted !== undefined && !options.accept && process.stdin.isTTY && process.stdout.isTTY;
  if (doubted !== undefined && (isAsked || options.accept)) {
    console.log(`${doubted.doubt} If you accept the present state, the older backups expire as usual.`);
    if (isAsked && cureOf(doubted)) console.log(`To restore it instead: ${doubted.restorable!.command}`);
    await askOnTerminal(options.accept, 'Accept the present state?');
  }
  const query = options.accept || isAsked ? { accept: true } : {};
  const operation = await client.call('backUpVolume', { params: { name }, query });
  console.log(`Backing up ${operation.volumes.join(', ')}.`);
  for (const { volume, at, kind, sizeBytes, addedBytes, pauseMs, cleanupError, notice } of (
    await untilDone(client, operation)
  ).backups) {
    const how = kind === 'command' ? ' of command output' : `, paused for ${formatDuration(pauseMs)}`;
    console.log(
      `Backed up ${volume} at ${time(at)}: ${formatBytes(sizeBytes)}${how}, ${formatBytes(addedBytes)} added to the target.`,
    );
    if (notice) warn(`volume ${volume}: ${printable(notice)}`);
    if (cleanupError) warn(`could not remove old backups: ${cleanupError}`);
  }
  await warnOfDoubts(client, operation.volumes);
  await warnOfFailedStateBackup(client);
}

async function warnOfDoubts(client: ApiClient, names: readonly string[]): Promise<void> {
  for (const state of await doubtedOf(client, names))
    warn(
      `${state.doubt} No backup is removed until this is settled.${cureOf(state)} To accept the present state: enxame volume backup ${state.volume} --accept`,
    );
}

/** Suggests no restore if only backups have vanished, because it would replace the volume's data with older data. */
const cureOf = ({ restorable, protection }: BackupState): string =>
  restorable && protection !== 'vanished' ? ` To restore: ${restorable.command}.` : '';

async function doubtedOf(client: ApiClient, names: readonly string[]): Promise<BackupState[]> {
  const { volumes } = await retryDuringOutage(() => client.call('listVolumeBackupStates'));
  return volumes.filter(({ volume, doubt }) => names.includes(volume) && doubt !== undefined);
}

/**
 * Warns if the cluster state's last backup failed, because restoring the whole cluster needs the state as well as the
 * volume.
 */
async function warnOfFailedStateBackup(client: ApiClient): Promise<void> {
  try {
    const { target } = await retryDuringOutage(() => client.call('getBackupTarget'));
    if (target?.lastError !== undefined)
      warn(
        `the backup of the cluster's state failed, so "enxame restore --from" may lack services or images: ${printable(target.lastError)}. To try again: enxame backup now`,
      );
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 403)) throw error;
  }
}

export async function drillVolume(name: string): Promise<void> {
  const client = apiClient();
  const tested = new Set<string>();
  const failures: string[] = [];
  let isCancelled = false;
  const drill = async (service?: string): Promise<string | undefined> => {
    const operation = await client.call('drillVolume', { params: { name }, query: { service } });
    const user = operation.service ? `, for service ${operation.service}` : '';
    console.log(`Testing the latest backup of ${operation.volumes.join(', ')} in scratch space${user}.`);
    const ended = await untilEnded(client, operation);
    if (ended.state === 'failed') {
      console.log('Drill: failed');
      failures.push(describeFailure(ended));
      isCancelled = ended.error === cancelledError;
    } else console.log(`Drill: ${describeDrill(ended.drill!)}`);
    for (const volume of operation.volumes) tested.add(volume);
    return operation.service;
  };
  const first = await drill();
  // Test the other services too, because one may start on files that another cannot use.
  const { volumes } = await retryDuringOutage(() => client.call('listVolumeBackupStates'));
  const { services = [], drillServices = [] } = volumes.find(({ volume }) => volume === name) ?? {};
  for (const service of first === undefined ? [] : services.filter((each) => each !== first))
    if (isCancelled) console.log(`Not tested: service ${service}.`);
    else if (drillServices.includes(service)) await drill(service);
    else console.log(`Not tested: service ${service}, which has no scheduled drills of ${name}.`);
  if (failures.length > 0) throw new UserError([...new Set(failures)].join('\n'));
  // A drill passes on an emptied volume too, so check for data loss.
  const [doubted] = await doubtedOf(client, [...tested]);
  if (doubted !== undefined)
    throw new UserError(`the drill does not show that the data is safe. ${doubted.doubt}${cureOf(doubted)}`);
}

function describeDrill(drill: NonNullable<BackupState['lastDrill']>): string {
  if (drill.result === 'healthy') return 'passed (restored, started and healthy)';
  return `${drillOutcome(drill)}: ${indented(drill.detail ?? '')}`;
}

export async function listBackups(name: string | undefined, { json }: { json: boolean }): Promise<void> {
  const client = apiClient();
  const states = await client.call('listVolumeBackupStates');
  if (name === undefined)
    return json ? printJson(states) : console.log(volumeBackupLines(states.volumes, Date.now()).join('\n'));
  const state = states.volumes.find(({ volume }) => volume === name);
  const { backups } = await client.call('listVolumeBackups', { params: { name } });
  if (json) return printJson({ volume: name, ...state, backups });
  const rows = backups.map(({ id, at, isKept, kind, sizeBytes, addedBytes, pauseMs, line, drill }) => [
    id.slice(0, 8),
    time(at),
    // Clocks may differ a little.
    Date.parse(at) > Date.now() + 60_000 ? 'in the future' : age(at, Date.now()),
    isKept ? `${kind}, kept` : kind,
    formatBytes(sizeBytes),
    formatBytes(addedBytes),
    kind === 'files' ? formatDuration(pauseMs) : '-',
    line ?? '',
    drill ? drillWords[drill] : '-',
  ]);
  if (rows.length === 0) console.log(`The backup target has no backup of volume ${name}.`);
  else
    console.log(
      `${aligned([['ID', 'TIME', 'AGE', 'KIND', 'SIZE', 'ADDED', 'PAUSE', 'LINE', 'DRILL'], ...rows]).join('\n')}\n`,
    );
  const { schedule = 'none', nextAt, running, failure, lastDrill, doubt } = state ?? {};
  console.log(
    `Schedule: ${printable(schedule)}${nextAt ? `, next in ${formatSpan(Math.max(0, Date.parse(nextAt) - Date.now()))}` : ''}`,
  );
  if (doubt) console.log(`${doubt} No backup is removed until this is settled.`);
  if (running) console.log(`A ${running} is in progress.`);
  if (failure)
    console.log(`Last attempt: ${age(failure.at, Date.now())}, failed: ${indented(failure.error)}`);
  console.log(
    `Last drill: ${lastDrill ? `${age(lastDrill.at, Date.now())}, ${describeDrill(lastDrill)}` : 'none'}`,
  );
}

export async function restoreVolumes(
  volumes: string[],
  {
    yes,
    id,
    undo,
    to,
    ...choices
  }: {
    at?: string;
    id?: string;
    line?: string;
    as?: string;
    node?: string;
    to?: string;
    undo: boolean;
    yes: boolean;
  },
): Promise<void> {
  const client = apiClient();
  const { as } = choices;
  if (id !== undefined && choices.at !== undefined) throw new UserError('use either --id or --at');
  if (to !== undefined && !undo) throw new UserError('--to works only with --undo');
  const replacedVolumes = to?.split(',');
  const {
    node,
    backups,
    undoes = [],
    services,
    warnings,
    isLost,
  } = await client.call('planVolumeRestore', {
    body: { volumes, ...choices, backupIds: id?.split(','), undo: undo || undefined, replacedVolumes },
  });
  for (const { volume, fromVolume, restoredAt } of undoes)
    console.log(
      `Give ${volume} on ${node} the data that it had before the restore of ${time(restoredAt)} (${fromVolume}).`,
    );
  for (const { volume, at, sizeBytes, line } of backups)
    console.log(
      `Restore ${volume}${as ? ` as ${as}` : ''} on ${node}, from the backup of ${time(at)} (${age(at, Date.now())}, ${formatBytes(sizeBytes)}${line ? `, line ${printable(line)}` : ''}).`,
    );
  if (services.length > 0)
    console.log(
      `${undo ? 'Then' : 'Once the files are verified,'} ${services.join(', ')} will restart on ${undo ? 'it' : 'them'}.${isLost ? '' : ' Any present files are kept.'}`,
    );
  for (const warning of warnings) warn(warning);
  // Restoring into a new volume (`--as`) replaces nothing, so it needs no confirmation.
  await askWhetherToGoOn({ yes: yes || as !== undefined });
  const body = undo
    ? { volumes, undo, replacedVolumes, node: choices.node }
    : { volumes, as, node: choices.node, backupIds: backups.map((backup) => backup.id) };
  const started = await client.call('restoreVolumes', { body });
  // Cancel if the node has changed, because the plan's warnings were about the other one. Nothing has been replaced yet.
  if (started.node !== undefined && started.node !== node && (await cancelOperations(volumes[0]!)))
    throw new UserError(
      `the restore would now run on ${started.node} instead of ${node}. Run the command again to see the new plan`,
    );
  console.log(
    `The restore continues if you interrupt this command. To cancel it: enxame volume cancel ${volumes[0]}`,
  );
  const operation = await untilDone(client, started);
  console.log(`Restored ${as ?? volumes.join(', ')} on ${operation.node ?? node}.`);
  if (backups[0]?.kind === 'command')
    console.log(`The command's output is the file "${dumpFileName}" in that volume.`);
  if (as === undefined) await warnOfDoubts(client, volumes);
  // Suggest removing the previous data only after the services are known to run without it.
  if (as === undefined) await untilServicesRun(client, operation, undo);
  for (const name of operation.replacedVolumes)
    console.log(
      `The previous data is kept. Once you have checked the new data, you can remove it: enxame volume rm ${name}`,
    );
  if (operation.undoCommand) console.log(`To go back to the previous data: ${operation.undoCommand}`);
  if (as === undefined) await awaitStandbys(client, volumes);
}

/**
 * Waits until the tasks have run steadily, because a program that cannot read the restored files often starts and then
 * exits a moment later.
 */
async function untilServicesRun(client: ApiClient, done: Operation, isUndo: boolean): Promise<void> {
  const comeback = new Comeback(performance.now());
  if (done.hasTasks && done.monitorMs !== undefined)
    console.log(`Waiting until the tasks have run for ${formatSpan(done.monitorMs)}.`);
  for (let operation = done; ; operation = await readAgain(client, operation)) {
    const verdict = comeback.judge(operation, performance.now());
    if (verdict === undefined) continue;
    if (verdict.isBack) return console.log(printable(verdict.seen));
    const [{ task }, { undoCommand }] = [verdict, operation];
    const kept = done.replacedVolumes.map((name) => `\nThe previous data is kept as ${name}.`).join('');
    throw new UserError(
      `the data was restored, but a task is not running: ${printable(task)}${undoCommand ? `. To ${isUndo ? 'go back to the data from before this undo' : 'undo the restore'}: ${undoCommand}` : ''}${kept}`,
    );
  }
}

/** Returns false if the volume has no operation to cancel. */
export async function cancelOperations(name: string): Promise<boolean> {
  try {
    await apiClient().call('cancelVolumeOperations', { params: { name } });
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return false;
    throw error;
  }
  console.log(`Cancelled the backup, drill or restore of volume ${name}.`);
  return true;
}

/** Throws if the operation fails. */
export async function untilDone(client: ApiClient, started: Operation): Promise<Operation> {
  const operation = await untilEnded(client, started);
  if (operation.state === 'failed') throw new UserError(describeFailure(operation));
  return operation;
}

const describeFailure = ({ kind, volumes, error = '' }: Operation): string =>
  `the ${kind} of ${volumes.join(', ')} failed: ${indented(error)}`;

async function untilEnded(client: ApiClient, started: Operation): Promise<Operation> {
  let operation = started;
  let [waitsFor, polls] = ['', 0];
  while (operation.state !== 'done' && operation.state !== 'failed') {
    polls = describeWait(operation) === waitsFor ? polls + 1 : 0;
    waitsFor = describeWait(operation);
    if (waitsFor !== '' && polls === quietPolls) console.log(waitsFor);
    operation = await readAgain(client, operation);
  }
  return operation;
}

function describeWait({ kind, state, backups }: Operation): string {
  if (state === 'waiting') return 'Waiting for other work on the volume or its node to end.';
  if (kind !== 'backup') return '';
  return backups.length === 0
    ? 'Waiting for the node to upload the data and remove expired backups.'
    : "The data is at the target. Waiting for the backup of the cluster's state and images.";
}

async function readAgain(client: ApiClient, { id }: Operation): Promise<Operation> {
  await sleep(pollMs);
  return retryDuringOutage(() => client.call('getVolumeOperation', { params: { id } }));
}
