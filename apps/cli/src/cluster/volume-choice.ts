/** Chooses the backup of each volume that a whole-cluster restore uses. Pure. */
import {
  chooseVolumeBackup,
  familyBackups,
  formatBytes,
  lineOf,
  ownBackups,
  warningsAbout,
  type BackupChoice,
  type VolumeBackup,
} from '#libs/model';
import {
  describeBackup,
  hasVanished,
  knownBackup,
  latestOf,
  lossIn,
  restoreCommand,
  type Doubt,
  type Knowledge,
} from '#libs/orchestrator';

interface ClusterChoice extends Omit<BackupChoice, 'line'> {
  /** Another cluster with services has written to the target. */
  isTargetShared?: boolean;
  /** The volumes that a service mounts together with this one. */
  companions?: readonly string[];
  /** The services that mount the volume and make dumps, each with the volume that gets them. */
  dumpers?: readonly { service: string; holder: string | undefined }[];
  /** What the cluster knew of the volume's backups when its state was backed up. */
  record?: Knowledge | undefined;
}

/**
 * Chooses the latest backup in the backup lines of `writer`, the cluster that is being restored, or an earlier one that
 * was taken together with another volume's latest backup. `listed` has the backups of this volume and of the other
 * volumes that its services mount. Returns undefined if the volume has never been backed up, and throws if none is
 * suitable. `files` is the latest backup of the volume's files, which matters if the chosen one is a dump. `gap`
 * describes a backup that the restore should have used and that the target lacks.
 */
export function chooseForCluster(
  volume: string,
  listed: ReadonlyMap<string, readonly VolumeBackup[]>,
  {
    writer,
    limitMs = Infinity,
    recordedAtMs,
    isTargetShared,
    record,
    companions = [],
    dumpers = [],
  }: ClusterChoice,
):
  | {
      backup: VolumeBackup;
      warnings: string[];
      loss: string | undefined;
      gap: string | undefined;
      doubt: Doubt | undefined;
      files: VolumeBackup | undefined;
      /** A service that mounts the volume, and whose dump in another volume is newer than these files. */
      laterDumper: string | undefined;
    }
  | undefined {
  const all = listed.get(volume) ?? [];
  const vanished = describeVanished(volume, all, { writer, limitMs, record });
  if (all.length === 0) {
    if (vanished === undefined) return undefined;
    throw new Error('the target has lost all of its backups, or the file "config" of their repository');
  }
  const { backup: latest } = chooseVolumeBackup(volume, all, { writer, limitMs });
  const family = [writer.id, ...writer.ancestors];
  const ofSameWriter = (backup: VolumeBackup): VolumeBackup[] | undefined =>
    family
      .map((id) => ownBackups(all, { ...writer, id }).filter(({ atMs }) => atMs <= limitMs))
      .find((backups) => backups.includes(backup));
  const ofLatest = ofSameWriter(latest);
  if (ofLatest === undefined)
    throw new Error(
      `only another cluster has backed it up. To use that backup, run: enxame volume restore ${volume} --line ${lineOf(latest)}`,
    );
  if (isTargetShared) requireOwnLine(volume, ofLatest, latest, recordedAtMs);
  const histories = new Map(
    Array.from(listed, ([name, backups]) => [
      name,
      familyBackups(backups, writer).filter(({ atMs }) => atMs <= limitMs),
    ]),
  );
  const backup = matchingBackup(volume, latest, histories);
  const doubt = lossIn(backup, { backups: all, writer }, record);
  return {
    backup,
    warnings: warningsAbout(volume, backup, all, writer),
    files: ofSameWriter(backup)!.findLast(({ kind }) => kind === 'files'),
    laterDumper: dumpers.find(({ service, holder = volume }) => {
      const dump = holder === volume ? undefined : histories.get(holder)?.at(-1);
      const isLater = dump?.kind === 'command' && dump.service === service && dump.atMs > backup.atMs;
      return isLater && backup.kind === 'files';
    })?.service,
    gap:
      vanished ??
      describeHiddenDump(volume, backup, histories, dumpers) ??
      describeMismatch(volume, backup, histories, companions) ??
      describeFallback(volume, backup, latest),
    loss: doubt && describeLoss(volume, backup, doubt),
    doubt,
  };
}

/** For each volume, the backups that the restore may use. The last one is the default. */
type Histories = ReadonlyMap<string, readonly VolumeBackup[]>;

/**
 * The backups of a service's volumes finish one at a time, so the machine may have died between two of them. Prefers
 * backups that were taken together, because a database's data and log must match.
 */
function matchingBackup(volume: string, latest: VolumeBackup, histories: Histories): VolumeBackup {
  const others = [...histories].flatMap(([name, backups]) =>
    name !== volume && (latest.set?.volumes.includes(name) ?? true) ? backups.slice(-1) : [],
  );
  return (
    histories.get(volume)!.find((own) => others.some((theirs) => wereTakenTogether(own, theirs, latest))) ??
    latest
  );
}

/** Reports a service that gets no dump back, because another service's backup of the same volume is the latest. */
function describeHiddenDump(
  volume: string,
  backup: VolumeBackup,
  histories: Histories,
  dumpers: NonNullable<ClusterChoice['dumpers']>,
): string | undefined {
  for (const { service, holder } of dumpers) {
    if (backup.service === service) continue;
    const [last] = [...histories.values()]
      .flatMap(
        (history) => history.findLast((each) => each.kind === 'command' && each.service === service) ?? [],
      )
      .sort((a, b) => b.atMs - a.atMs);
    if (last === undefined && holder === volume && backup.kind === 'files')
      return `The target has no dump of service ${service}.`;
    if (last !== undefined && histories.get(volume)!.includes(last))
      return `Service ${service} does not get ${describeBackup(last)} back, because volume ${volume} has a later backup. To get that dump, run "${restoreCommand(volume, knownBackup(last), true)}"`;
  }
  return undefined;
}

/** Reports a volume that was backed up together with this one, but is restored to another instant. */
function describeMismatch(
  volume: string,
  backup: VolumeBackup,
  histories: Histories,
  companions: readonly string[],
): string | undefined {
  const { set } = backup;
  // Backups of format 5 have no sets. The files of a service's volumes share one time instead.
  const isPartner = (other: VolumeBackup): boolean =>
    set ? other.set?.id === set.id : other.atMs === backup.atMs;
  for (const name of set?.volumes ?? (backup.kind === 'files' ? companions : [])) {
    const history = histories.get(name) ?? [];
    if (name === volume || history.length === 0) continue;
    const theirs = matchingBackup(name, history.at(-1)!, histories);
    // Without a set, only the volume with the older backup reports the pair.
    if (isPartner(theirs) || (set === undefined && theirs.atMs < backup.atMs)) continue;
    // A later backup without this volume is another service's, or means that the two no longer belong together.
    const isApart = theirs.atMs > backup.atMs && !theirs.set?.volumes.includes(volume);
    if (isApart && (!companions.includes(name) || theirs.kind === 'command')) continue;
    const partner = history.findLast(isPartner);
    const choice = `${volume} gets ${describeBackup(backup)} and ${name} gets ${describeBackup(theirs)}`;
    const reason = set
      ? 'lacks one of the backups that were taken together'
      : `has no backup of ${name} from the same instant`;
    return partner === undefined
      ? `Volumes ${volume} and ${name} may not match: the target ${reason}, so ${choice}.`
      : `Volumes ${volume} and ${name} may not match: ${name} was also backed up without ${volume}, so ${choice}. To make them match, run "${restoreCommand(name, knownBackup(partner), true)}"`;
  }
  return undefined;
}

/** Reports a latest backup that is passed over, because the target lacks another one that was taken with it. */
function describeFallback(volume: string, backup: VolumeBackup, latest: VolumeBackup): string | undefined {
  if (backup === latest || latest.set === undefined) return undefined;
  const others = latest.set.volumes.filter((name) => name !== volume).join(' or ');
  return `The target lacks the backup of ${others} that was taken with ${describeBackup(latest)} of volume ${volume}, so these volumes get ${describeBackup(backup)}.`;
}

/** Reports a backup that the state has on record, if the target has neither that one nor a later one. */
function describeVanished(
  volume: string,
  backups: readonly VolumeBackup[],
  { writer, limitMs = Infinity, record }: ClusterChoice,
): string | undefined {
  const vanished = [
    record?.doubt?.kind === 'vanished' ? record.doubt.good : undefined,
    latestOf(record),
  ].find(
    (known) =>
      known !== undefined && known.atMs <= limitMs && hasVanished(known, { backups, writer }, record),
  );
  return vanished && `The target has lost ${describeBackup(vanished)} of volume ${volume}.`;
}

/**
 * Throws if the latest backup may belong to another cluster. Format 5 does not record which cluster wrote a backup,
 * so with several lines, the latest must be in the line of the last backup that the restored state has on record.
 */
function requireOwnLine(
  volume: string,
  own: readonly VolumeBackup[],
  latest: VolumeBackup,
  recordedAtMs: number | undefined,
): void {
  const lines = new Map(own.map((each) => [lineOf(each), each]));
  const recorded = own.find(({ atMs }) => atMs === recordedAtMs);
  if (latest.writer !== undefined || lines.size === 1 || (recorded && lineOf(recorded) === lineOf(latest)))
    return;
  const choices = Array.from(lines, ([line, each]) => {
    const hint = recorded && lineOf(recorded) === line ? ', whose line this cluster has on record' : '';
    return `"enxame volume restore ${volume} --line ${line}" for ${describeBackup(each)}${hint}`;
  });
  throw new Error(`the backups do not say which cluster made them. Choose one: ${choices.join('; ')}`);
}

function describeLoss(volume: string, backup: VolumeBackup, { kind, good }: Doubt): string {
  const reason =
    kind === 'collapsed'
      ? `it has ${formatBytes(backup.sizeBytes)}, much less than`
      : 'the volume was created again after';
  const cure =
    good.id === ''
      ? ', which this target does not have.'
      : `. To restore that one, run "${restoreCommand(volume, good, true)}"`;
  return `The backup of volume ${volume} may lack data: ${reason} ${describeBackup(good)}${cure}`;
}

function wereTakenTogether(own: VolumeBackup, theirs: VolumeBackup, latest: VolumeBackup): boolean {
  if (own.set !== undefined) return own.set.id === theirs.set?.id;
  // Format 5 has no sets, so compare times. Ignore a match if the service has since switched to dumps or the
  // volume is now backed up for another service, because the backups of its other volumes may then have stopped.
  return own.atMs === theirs.atMs && latest.kind === 'files' && own.service === latest.service;
}
