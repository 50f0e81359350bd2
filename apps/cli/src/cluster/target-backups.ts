/** Finds and reads a backup of the cluster at a target, without a cluster. */
import {
  errorCodeOf,
  formatBytes,
  historyOf,
  type Cluster,
  type ClusterView,
  type VolumeBackup,
} from '#libs/model';
import {
  areFailedDrillsOff,
  drillOfBackup,
  dumpersOf,
  failedDrillOf,
  hasScheduledFiles,
  fixedVolumesOf,
  restoreWarnings,
  servicesMounting,
} from '#libs/orchestrator';
import {
  backupsIn,
  clusterRepository,
  clusterSnapshotsOf,
  explainFailedRead,
  latestOfEachLine,
  parseRecoveryKey,
  parseTarget,
  passwordOf,
  Repository,
  stateCandidates,
  stateFile,
  withHostKey,
  type ImageSnapshot,
  type StateChoice,
  type StateSnapshot,
  type Target,
} from '#libs/restic';
import { PassThrough } from 'node:stream';
import { askWhichOne } from '../machines/prompts.js';
import { printable } from '../output.js';
import { UserError } from '../user-error.js';
import { ageOf, readSecretFile } from './backup-target.js';
import { recordIn } from './older-state.js';
import { openBackup } from './restore.js';
import { chooseForCluster } from './volume-choice.js';

export interface TargetBackups {
  target: Target;
  repository: Repository;
  states: StateSnapshot[];
  images: ImageSnapshot[];
  volume(name: string): Repository;
  /**
   * Lists each volume only once. The original cluster may still be making backups, and a service's volumes must be
   * chosen from the same moment.
   */
  backupsOf(name: string): Promise<VolumeBackup[]>;
  /** The last state that this cluster backed up, or undefined if it cannot be read. */
  lastStateOf(writer: string): Promise<ClusterView | undefined>;
}

export async function openTarget(
  address: string,
  { credentials, keyFile }: { credentials?: string; keyFile?: string },
): Promise<TargetBackups> {
  const keyText = readSecretFile(keyFile);
  if (keyText === undefined) throw new UserError('--from needs the recovery key: add --key-file FILE');
  const key = parseRecoveryKey(keyText);
  const target = await withHostKey(parseTarget(address, readSecretFile(credentials)));
  const open = (name: string): Repository =>
    new Repository({ target, name, password: passwordOf(key, name) });
  const repository = open(clusterRepository);
  const snapshots = clusterSnapshotsOf(await repository.snapshots());
  if (snapshots.states.length === 0)
    throw new UserError(`there is no backup of a cluster at ${target.address}`);
  const volume = (name: string): Repository => open(`volumes/${name}`);
  const listed = new Map<string, VolumeBackup[]>();
  const backupsOf = async (name: string): Promise<VolumeBackup[]> => {
    if (!listed.has(name)) listed.set(name, backupsIn(await volume(name).snapshots()));
    return listed.get(name)!;
  };
  const lastStates = new Map<string, ClusterView | undefined>();
  const lastStateOf = async (writer: string): Promise<ClusterView | undefined> => {
    const last = snapshots.states.findLast((each) => each.writer === writer);
    if (last !== undefined && !lastStates.has(writer)) {
      const opened = readState(repository, last).then((bytes) => openBackup(bytes, address).state);
      lastStates.set(writer, await opened.catch(() => undefined));
    }
    return lastStates.get(writer);
  };
  return { target, repository, ...snapshots, volume, backupsOf, lastStateOf };
}

export function describeState({ writer, ancestors, host, services, bytes, atMs }: StateSnapshot): string {
  const facts = [
    ...(ancestors.length > 0 ? [`restored from ${ancestors[0]}`] : []),
    ...(host ? [`on ${host}`] : []),
    `${services} service${services === 1 ? '' : 's'}`,
    formatBytes(bytes),
    `backed up ${ageOf(atMs)}`,
  ];
  return printable(`line ${writer}: ${facts.join(', ')}`);
}

/** Prompts if several backup lines match. Throws if there is no terminal to prompt on. */
export async function chooseState(
  states: readonly StateSnapshot[],
  choice: StateChoice,
): Promise<StateSnapshot> {
  const candidates = stateCandidates(states, choice);
  if (candidates.length === 1) return candidates[0]!;
  const listed = (list: readonly StateSnapshot[]): string =>
    list.map((each) => `\n  ${describeState(each)}`).join('');
  if (candidates.length === 0)
    throw new UserError(
      `no backup matches --at, --cluster and --line. The oldest was made ${ageOf(states[0]!.atMs)}. The lines are:${listed(latestOfEachLine(states))}`,
    );
  const index = await askWhichOne(
    'Several clusters have written to this target. Which one do you want?',
    candidates.map(describeState),
  );
  if (index !== undefined) return candidates[index]!;
  throw new UserError(
    `the target has backups of several clusters. Choose one with --line LINE:${listed(candidates)}`,
  );
}

/** Returns output lines that describe the chosen state and the newer states that are not used. */
export function planLines(states: readonly StateSnapshot[], chosen: StateSnapshot): string[] {
  const newer = latestOfEachLine(states.slice(states.findIndex(({ id }) => id === chosen.id) + 1));
  return [
    `  From ${describeState(chosen)}`,
    ...newer.map((each) => `  Newer, and not used: ${describeState(each)}`),
  ];
}

/**
 * Returns a warning if a restored cluster made the backup in format 5. Such backups are in the original cluster's line,
 * so only the state inside the backup shows where it came from.
 */
export function copyNotes({ sequence }: StateSnapshot, cluster: Pick<Cluster, 'restored'>): string[] {
  const { atMs } = historyOf(cluster);
  if (sequence !== undefined || atMs === 0) return [];
  const before = new Date(atMs - 1_000).toISOString().replace(/\.\d+/, '');
  return [
    `This backup is from a cluster that was restored ${ageOf(atMs)}. If that was only a trial, restore the original with --at ${before}`,
  ];
}

/** Lists the target's backups of the volume and of related volumes, and lets `chooseForCluster` pick one. */
export async function findVolumeBackup(
  source: TargetBackups,
  view: ClusterView,
  volume: string,
  wanted: Parameters<typeof chooseForCluster>[2],
): Promise<
  | (ReturnType<typeof chooseForCluster> & {
      failedDrill: ReturnType<typeof failedDrillOf>;
      hasDrillsOff: boolean;
    })
  | undefined
> {
  const record = recordIn(view, volume);
  const companions = servicesMounting(view, volume).flatMap(({ spec }) => [
    ...fixedVolumesOf(spec.TaskTemplate).keys(),
  ]);
  const dumpers = dumpersOf(view, volume);
  const choice = {
    ...wanted,
    companions,
    dumpers,
    record,
    recordedAtMs: record?.lastBackup?.atMs,
    isTargetShared: source.states.some(
      ({ clusterId, services }) => clusterId !== view.cluster?.id && services > 0,
    ),
  };
  const listed = new Map<string, VolumeBackup[]>();
  listed.set(volume, await source.backupsOf(volume));
  const { set } = chooseForCluster(volume, listed, choice)?.backup ?? { set: { volumes: [] } };
  const related = new Set([...(set?.volumes ?? companions), ...(dumpers.length > 0 ? companions : [])]);
  for (const name of related) listed.set(name, await source.backupsOf(name));
  const chosen = chooseForCluster(volume, listed, choice);
  if (chosen === undefined) return undefined;
  if (chosen.backup.kind === 'files') chosen.warnings.push(...restoreWarnings(view, volume, chosen.backup));
  if ((record?.failure?.atMs ?? 0) > chosen.backup.atMs)
    chosen.warnings.push(`a later backup of ${volume} had failed: ${record!.failure!.error.split('\n')[0]}`);
  // With `--at`, also read the latest state, because the backup may have had its drill after that time.
  const lastState = wanted.limitMs === undefined ? undefined : await source.lastStateOf(wanted.writer.id);
  const later = lastState && recordIn(lastState, volume);
  const drilled = drillOfBackup(later, chosen.backup) ? later : record;
  return {
    ...chosen,
    // Files with scheduled backups are another service's.
    laterDumper: hasScheduledFiles(view, volume) ? undefined : chosen.laterDumper,
    failedDrill: failedDrillOf(volume, drilled, chosen.backup),
    hasDrillsOff: areFailedDrillsOff(view, volume, drilled),
  };
}

/** If the state is damaged, the error names the newest earlier one that can be read. Its cluster may be gone. */
export async function readChosenState(
  { repository, states }: Pick<TargetBackups, 'repository' | 'states'>,
  chosen: StateSnapshot,
): Promise<Buffer> {
  const unlessDamaged = (state: StateSnapshot): Promise<Buffer | undefined> =>
    readState(repository, state).catch((error: unknown) => {
      if (errorCodeOf(error) !== 'data-damaged') throw error;
      return undefined;
    });
  const bytes = await unlessDamaged(chosen);
  if (bytes !== undefined) return bytes;
  const problem = `stored data is missing or damaged in ${repository.location}: the state from ${ageOf(chosen.atMs)} cannot be read`;
  const repair =
    'If the cluster still runs, repair its backups there: enxame backup check --all; enxame backup now';
  for (let damaged = chosen; ; ) {
    // Choose the last moment before the damaged state, because `--at` also limits the volumes' backups.
    const limitMs = damaged.atMs - 1;
    const [earlier] = stateCandidates(states, { line: chosen.writer, limitMs });
    if (earlier === undefined)
      throw new UserError(
        `${problem}, nor can any earlier one of its line. Volumes have their own backups, which a new cluster can restore after "enxame backup target set --key-file". ${repair}`,
      );
    if ((await unlessDamaged(earlier)) !== undefined)
      throw new UserError(
        `${problem}. The one from ${ageOf(earlier.atMs)} is whole. To use it, add: --line ${printable(chosen.writer)} --at ${new Date(limitMs).toISOString()}\n` +
          `That also passes over later backups of volumes, which the summary names. ${repair}`,
      );
    damaged = earlier;
  }
}

async function readState(repository: Repository, { id }: StateSnapshot): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await repository
    .dump(
      id,
      stateFile,
      new PassThrough().on('data', (chunk: Buffer) => chunks.push(chunk)),
    )
    .catch(async (error: unknown) => {
      throw await explainFailedRead(repository, error);
    });
  return Buffer.concat(chunks);
}
