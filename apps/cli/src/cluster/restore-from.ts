/**
 * `enxame restore --from`: restores the whole cluster on a new machine from its backup target. The node runs no tasks,
 * and the cluster makes no backups, until the images and volumes are restored. Running the command again resumes an
 * interrupted or incomplete restore.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { ApiClient } from '#libs/api-client';
import { forEachLimited } from '#libs/concurrency';
import { replaceDurablySync, takeLock } from '#libs/files';
import { useProxies } from '#libs/http';
import {
  describeError,
  formatBytes,
  joinHostPort,
  lineOf,
  recoveryFile,
  serviceLabels,
  settingsOf,
  unfinishedRestoreFile,
  writerOf,
  type ClusterView,
  type NodeConfig,
} from '#libs/model';
import { parseLimitMs, servicesMounting } from '#libs/orchestrator';
import { findNodeAt, findRunningManager } from '#libs/pki';
import {
  backupTargets,
  sharingConnections,
  stateBackupOf,
  stateBackups,
  targetId,
  type StateSnapshot,
  type Target,
} from '#libs/restic';
import { apiClient } from '../api.js';
import { UserError } from '../user-error.js';
import { ageOf, readSecretFile } from './backup-target.js';
import { setLeftoversAside } from './leftover-volumes.js';
import { planLoss } from './lost-machines.js';
import { isOnNetwork } from './network-paths.js';
import { nodeOfState, readJson } from './node-of-state.js';
import { scheduledJobsNote } from './older-state.js';
import { planRehearsal } from './rehearsal.js';
import {
  isStillLost,
  readDoubts,
  readVolumeFacts,
  restoreImage,
  restoreVolume,
  waitForServices,
} from './restore-data.js';
import { execCommandFor, summaryOf, type Recovery } from './restore-summary.js';
import {
  adjustToPresent,
  changed,
  isInCluster,
  openBackup,
  requireRoom,
  writeState,
  type OpenBackup,
  type RestoreOptions,
} from './restore.js';
import { findRestoredNode, startNode } from './restored-node.js';
import { findSurvivingLosses, planDoubts } from './surviving-losses.js';
import {
  chooseState,
  copyNotes,
  findVolumeBackup,
  openTarget,
  planLines,
  readChosenState,
  type TargetBackups,
} from './target-backups.js';
import { drillTarget } from './target-drill.js';
import { outcomeOf, type VolumeFacts, type VolumeProgress } from './volume-outcome.js';

export interface RestoreFromOptions extends RestoreOptions {
  credentials?: string;
  keyFile?: string;
  at?: string;
  cluster?: string;
  line?: string;
  drill?: boolean;
  rehearse?: boolean;
  allowOutside?: boolean;
}

/** One run of the command. `save` stores the progress in `recovery`. */
interface Run {
  recovery: Recovery;
  save: () => void;
  isRehearsal: boolean;
}

/** A node sends no output while it unpacks a large image. */
const answerWaitMs = 1_800_000;
const probesAtOnce = 64;

export function restoreFrom(address: string, options: RestoreFromOptions): Promise<void> {
  return sharingConnections(() => restoreCluster(address, options));
}

async function restoreCluster(address: string, options: RestoreFromOptions): Promise<void> {
  const limitMs = options.at === undefined ? undefined : parseLimitMs(options.at, Date.now());
  // sudo drops the proxy variables, so the node's configuration is often the only place that names the proxy.
  useProxies(nodeOfState(options).proxies);
  const source = await openTarget(address, options);
  const choose = (): Promise<StateSnapshot> =>
    chooseState(source.states, { cluster: options.cluster, line: options.line, limitMs });
  if (options.drill) {
    const snapshot = await choose();
    console.log([`Testing cluster ${snapshot.clusterId}`, ...planLines(source.states, snapshot)].join('\n'));
    return drillTarget(source, snapshot, limitMs);
  }

  const node = findRestoredNode(options);
  const { stateDir, apiSocket } = node.config;
  // The lock ends with this process.
  if ((await takeLock(`enxame-restore-${hashOf(resolve(stateDir))}`)) === undefined)
    throw new UserError('another "enxame restore --from" is running on this node');
  const file = join(stateDir, recoveryFile);
  const hasBegun =
    existsSync(file) && isInCluster(stateDir) && !existsSync(join(stateDir, unfinishedRestoreFile));
  const begun = hasBegun ? readJson<Recovery>(file) : undefined;
  if (begun === undefined) requireRoom(stateDir);
  else if (begun.choice !== choiceOf(options))
    throw new UserError(
      'a restore with other options has begun on this node. Repeat its command, or start over after: docker swarm leave --force',
    );
  const snapshot = begun?.snapshot ?? (await choose());
  const backup = openBackup(await readChosenState(source, snapshot), address);
  console.log(
    `${begun ? 'Continuing to restore' : 'Restoring'} cluster ${snapshot.clusterId}, backed up ${ageOf(backup.head.atMs)}`,
  );
  if (begun === undefined) console.log(planLines(source.states, snapshot).join('\n'));
  const recovery = begun ?? (await begin(node.config, backup, { snapshot, source, limitMs }, options));

  const api = apiClient({ host: `unix://${apiSocket}` }, answerWaitMs);
  console.log('Starting the node');
  await startNode(node, backup);
  const save = (): void => replaceDurablySync(file, JSON.stringify(recovery));
  if (recovery.access !== hashOf(source.target)) {
    // Ask now what became of an interrupted restore, because a new address makes the cluster drop its records.
    for (const volume of recovery.volumes)
      if (volume.chosen && !volume.restored && !(await isStillLost(api, volume.name)))
        volume.restored = outcomeOf(volume, await readVolumeFacts(api, volume.name)).restored;
    save();
    const [credentials, recoveryKey] = [options.credentials, options.keyFile].map(readSecretFile);
    await api.call('setBackupTarget', { body: { address, credentials, recoveryKey } });
    recovery.access = hashOf(source.target);
  }
  const isRehearsal = options.rehearse === true;
  const { failures, losses, notes } = await restoreData(api, source, backup, { recovery, save, isRehearsal });
  await api.call('finishClusterRestore', { params: { node: backup.head.nodeId } });
  // Each obstacle is reported only once, because the user may have dealt with it by the next run.
  const problems = [...failures, ...losses, ...recovery.obstacles.splice(0)];
  if (problems.length === 0) {
    console.log('Waiting for the services');
    const services = await waitForServices(api, (task) => backup.state.tasks.get(task) !== undefined);
    problems.push(...services.problems);
    notes.push(...services.notes);
  } else notes.push('The services were not checked. See: enxame status');
  console.log(summaryOf(backup, recovery, { notes, problems }, isRehearsal));
  // Keep the file until the user has seen a summary without problems, so that the command can be run again.
  if (problems.length === 0) return rmSync(file);
  save();
  throw new UserError(
    `the restore is incomplete${failures.length > 0 ? '. To retry what failed, run the same command again' : ''}`,
  );
}

const choiceOf = ({ at, cluster, revokeTokens, line, rehearse, allowOutside }: RestoreFromOptions): string =>
  JSON.stringify([at, cluster, revokeTokens, ...(line || rehearse ? [line, rehearse, allowOutside] : [])]);

const hashOf = (value: Target | string): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex');

/** Writes the node's state. This is the first step of the restore that changes anything. */
async function begin(
  config: NodeConfig,
  backup: OpenBackup,
  {
    snapshot,
    source,
    limitMs,
  }: { snapshot: StateSnapshot; source: TargetBackups; limitMs: number | undefined },
  options: RestoreFromOptions,
): Promise<Recovery> {
  const { takeOver = false } = options;
  const { target } = source;
  const rehearsal = options.rehearse ? { allowsOutside: options.allowOutside === true } : undefined;
  // A rehearsal runs alongside the original cluster, so it does not probe that cluster's machines.
  const [answered, survivors] = await Promise.all([
    takeOver || rehearsal ? undefined : findRunningManager(backup.managers, backup.cluster.id),
    rehearsal ? new Set<string>() : findSurvivors(backup),
  ]);
  if (answered !== undefined)
    throw new UserError(
      `the original cluster is still running: its manager at ${answered} responded. Nothing was changed. If that cluster has lost its quorum, ` +
        'run "docker swarm init --force-new-cluster" there, which loses nothing. To replace it with the backup, add --take-over. To only try the restore, add --rehearse',
    );
  const older = await adjustToPresent(backup, options);
  const present = changed(backup, older.changes);
  const harmless = rehearsal
    ? planRehearsal(present.state, rehearsal, isOnNetwork)
    : { changes: [], notes: [] };
  const adjusted = changed(present, harmless.changes);
  const { state } = adjusted;
  const own = { id: backup.head.nodeId, hostname: config.nodeName, address: config.address };
  const { changes, notes, volumes, obstacles } = planLoss(state, { own, survivors }, present.state);
  const losses = await findSurvivingLosses(source, backup, volumes);
  changes.push(...planDoubts(state, target.address, losses));
  // Store the target's address and credentials that this restore used, because those in the backup may be outdated.
  changes.push(backupTargets.patch(backupTargets.rows(state).get(targetId)!, { ssh: undefined, ...target }));
  changes.push(
    stateBackups.patch(stateBackupOf(state)!, {
      isRestoring: true,
      last: undefined,
      failure: undefined,
      access: undefined,
    }),
  );
  // The node may have joined a cluster while a question was open, and its volumes are then in use.
  requireRoom(config.stateDir);
  mkdirSync(config.stateDir, { recursive: true, mode: 0o700 });
  const leftovers = await setLeftoversAside(config, present.state, Date.now());
  const recovery: Recovery = {
    snapshot,
    services: state.services.size,
    choice: choiceOf(options),
    access: hashOf(target),
    at: limitMs === undefined ? undefined : new Date(limitMs).toISOString(),
    images: [],
    volumes: volumes.map((name) => ({ name })),
    notes: [
      ...copyNotes(snapshot, backup.cluster),
      ...leftovers,
      ...notes,
      ...older.notes.filter((note) => !rehearsal || note !== scheduledJobsNote),
      ...harmless.notes,
    ],
    obstacles,
  };
  replaceDurablySync(join(config.stateDir, recoveryFile), JSON.stringify(recovery));
  // The former managers were probed above, so the node need not probe them again.
  await writeState(config, { ...changed(adjusted, changes), managers: [] }, { takeOver, rehearsal });
  return recovery;
}

async function findSurvivors({ state }: OpenBackup): Promise<Set<string>> {
  const survivors = new Set<string>();
  await forEachLimited(
    [...state.nodes.all()],
    probesAtOnce,
    async ({ id, manager, status: { address, enginePort } }) => {
      if (manager !== undefined || enginePort === undefined) return;
      if ((await findNodeAt(joinHostPort(address, enginePort)))?.nodeId === id) survivors.add(id);
    },
  );
  return survivors;
}

/**
 * Restores images and volumes. Records its progress in `recovery` and returns the failures, so that one failure does
 * not keep the other services down.
 */
async function restoreData(
  api: ApiClient,
  source: TargetBackups,
  backup: OpenBackup,
  run: Run,
): Promise<{ failures: string[]; losses: string[]; notes: string[] }> {
  const { recovery, save, isRehearsal } = run;
  const reported = new Set<string>();
  const [failures, losses, notes]: [string[], string[], string[]] = [[], [], []];
  const images = source.images.filter(({ id }) => recovery.snapshot.images.includes(id));
  if (images.length < recovery.snapshot.images.length)
    failures.push("Some of the backup's images have been deleted from the target.");
  // Load the images that are pinned by digest first. Loading one may also set its tag, and the image that services
  // refer to by that tag must win.
  for (const image of images.sort(
    (a, b) => Number(b.reference.includes('@')) - Number(a.reference.includes('@')),
  )) {
    if (recovery.images.includes(image.reference)) continue;
    console.log(`Restoring image ${image.reference}`);
    await restoreImage(api, source.repository, image).then(
      () => recovery.images.push(image.reference),
      (error: unknown) => failures.push(`Image ${image.reference} was not restored: ${describeError(error)}`),
    );
    save();
  }
  for (const volume of recovery.volumes) {
    const { name } = volume;
    let facts: VolumeFacts;
    if (volume.restored === undefined && (await isStillLost(api, name))) {
      console.log(`Restoring volume ${name}`);
      const failure = await restoreLostVolume(api, source, backup, volume, run).catch(
        (error: unknown) =>
          `Volume ${name} was not restored: ${describeError(error)}. Its services wait. To start them on an empty volume, run: enxame volume forget ${name}`,
      );
      if (failure !== undefined) {
        failures.push(failure);
        reported.add(name);
        continue;
      }
      facts = { restoredBackupId: volume.chosen?.backupId, isAccepted: false };
    } else facts = await readVolumeFacts(api, name);
    const outcome = outcomeOf(volume, facts, isRehearsal);
    volume.restored = outcome.restored;
    notes.push(...outcome.notes);
    losses.push(...outcome.problems);
    if (outcome.problems.length > 0) reported.add(name);
    save();
  }
  // The cluster also knows of losses in volumes that a surviving worker has, or that the user has restored by hand.
  for (const [name, doubt] of await readDoubts(api)) if (!reported.has(name)) losses.push(doubt);
  return { failures, losses, notes };
}

/** Returns what the user must do, if the volume still has no data. */
async function restoreLostVolume(
  api: ApiClient,
  source: TargetBackups,
  { head, state, cluster }: OpenBackup,
  volume: VolumeProgress,
  { recovery, save, isRehearsal }: Run,
): Promise<string | undefined> {
  const { name } = volume;
  const choice = {
    writer: writerOf(cluster),
    limitMs: recovery.at === undefined ? undefined : Date.parse(recovery.at),
  };
  const {
    backup,
    warnings = [],
    loss: emptied,
    gap,
    files,
    failedDrill,
    laterDumper,
  } = (await findVolumeBackup(source, state, name, choice)) ?? {};
  if (backup === undefined) {
    if (volume.chosen !== undefined || !needsNoBackup(state, name))
      throw new Error('the target has no backup of it');
    volume.startsEmpty = true;
    save();
    await api.call('forgetVolumeLocation', { params: { name } });
    return undefined;
  }
  // A dump does not load over the database's old files.
  if (laterDumper !== undefined && volume.chosen === undefined)
    return (
      `Volume ${name} was not restored, because its backup, from ${ageOf(backup.atMs)}, is older than the dump of service ${laterDumper}. ` +
      `If the dump does not contain its files, run "enxame volume restore ${name} --id ${backup.id.slice(0, 8)}". ` +
      `If they are the database's, the dump loads only into an empty volume: enxame volume forget ${name}`
    );
  const [at, size] = [new Date(backup.atMs).toISOString(), formatBytes(backup.sizeBytes)];
  console.log(`  From line ${lineOf(backup)}: ${size}, backed up ${ageOf(at)}`);
  const loss = [gap, emptied].filter(Boolean).join(' ') || undefined;
  if (failedDrill !== undefined) warnings.push(failedDrill.text);
  volume.chosen = { backupId: backup.id, at, size, warnings, loss };
  save();
  const dumpFile = await restoreVolume(api, name, backup, head.nodeId);
  if (dumpFile === undefined) return undefined;
  volume.dumpFile = dumpFile;
  save();
  if (loss !== undefined) recovery.obstacles.push(loss);
  if (files !== undefined)
    recovery.obstacles.push(
      `Volume ${name} also has a backup of its files, from ${ageOf(files.atMs)}. If the dump does not contain them, run this instead of "volume forget": enxame volume restore ${name} --id ${files.id.slice(0, 8)}`,
    );
  const command = execCommandFor(state, name, backup);
  return (
    `The backup of volume ${name} is a command's output (${size}, from ${ageOf(at)}), which you must load yourself. ` +
    (isRehearsal
      ? ''
      : `Scheduled backups wait until you have done so, and run "enxame volume backup ${name}". `) +
    `Stop the database's clients, start it empty with "enxame volume forget ${name}", and run a client such as psql${command.startsWith('docker') ? " on its task's node" : ''}: ` +
    `${command} CLIENT < ${dumpFile}`
  );
}

/** Whether all services that mount the volume have the label `enxame.backup=off`. */
function needsNoBackup(view: ClusterView, volume: string): boolean {
  return servicesMounting(view, volume).every(({ spec }) => {
    const { schedule, error } = settingsOf(spec).backup;
    return serviceLabels.backup.schedule.isSetOn(spec) && schedule === undefined && error === undefined;
  });
}
