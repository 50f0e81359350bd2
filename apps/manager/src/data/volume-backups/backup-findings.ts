/** Reports on volume backups for `enxame status`, the alerts and the metrics. Pure. */
import {
  formatBytes,
  formatSpan,
  isCommandRun,
  serviceLabels,
  settingsOf,
  stackLabel,
  withWarning,
  type ClusterView,
  type Gauge,
} from '#libs/model';
import {
  completeStandbysOf,
  dataNodesOf,
  describeBackup,
  isLostVolume,
  latestOf,
  recordedLossOf,
  servicesMounting,
  usesAnonymousVolumes,
  volumeDataOf,
  type BackupRecord,
  type Doubt,
} from '#libs/orchestrator';
import { whyReadOnly } from '#libs/restic';
import { about, addLabel, advice, problem, type Found, type Identified } from '#libs/status';
import { targetOf } from '../backup/target-table.js';
import { setWith, sharedVolumesOf, volumeSetsOf } from './backup-sources.js';
import { backupStates, protectionOf, type BackupState } from './backup-states.js';
import { otherBackersOf } from './connected-volumes.js';
import { firstUsedAtMs, hasOtherKind } from './first-backup.js';
import type { Fault } from './protection.js';
import { backupSchedules } from './tables.js';
import { owns, previews } from '../../releases/previews/preview-tables.js';

type Check = [check: string, Found];

const setTarget = 'enxame backup target set --help';
const labels = serviceLabels.backup;

/** Drops the later lines, which are a container's output that viewers must not see. */
const firstLine = (error = ''): string => error.split('\n')[0]!;

export function backupFindings(view: ClusterView, nowMs: number): Identified[] {
  const ofVolumes = backupStates(view, nowMs).flatMap((state) => {
    const { volume: name, schedule } = state;
    const users = servicesMounting(view, name).filter(({ spec }) => !isCommandRun(spec));
    const service = schedule?.service ?? setWith(view, name).service ?? users[0]?.spec.Name;
    const isThrowaway = !schedule && [...previews.rows(view).all()].some((preview) => owns(preview, name));
    if (service === undefined || isThrowaway || isLostVolume(view, name)) return [];
    const checks = [
      ...ofDoubt(view, state),
      ...(schedule ? ofScheduled(view, state, service, nowMs) : ofUnscheduled(view, state, service, nowMs)),
      ...(targetOf(view) ? ofDrill(state, nowMs) : []),
    ];
    return checks.map(([check, found]) => about(check, { type: 'volume', name }, { ...found, service }));
  });
  return [...ofVolumes, ...ofIdleLabels(view)];
}

function lastGood(view: ClusterView, volume: string, nowMs: number): string {
  const { backup } = volumeDataOf(view, volume);
  return backup
    ? `The last good backup is ${formatSpan(Math.max(0, nowMs - backup.atMs))} old.`
    : 'This cluster knows of no good backup of it.';
}

function* ofUnscheduled(
  view: ClusterView,
  { volume, dropped }: BackupState,
  service: string,
  nowMs: number,
): Iterable<Check> {
  const spec = view.serviceByName(service)?.spec ?? {};
  const schedule = (name: string, expression: string) =>
    addLabel(
      [{ name, stack: view.serviceByName(name)?.spec.Labels?.[stackLabel] }],
      labels.schedule.name,
      expression,
    );
  if (dropped !== undefined) {
    const { commands, details } = schedule(dropped.service, dropped.expression);
    yield [
      'backup-stopped',
      {
        ...problem(
          `Volume ${volume} is no longer backed up, because service ${dropped.service} has lost the label ${labels.schedule.name}.`,
          ...commands,
        ),
        details: [
          lastGood(view, volume, nowMs),
          ...details,
          `If the volume needs no backup, set ${labels.schedule.name}=off.`,
        ],
      },
    ];
  } else if (!labels.schedule.isSetOn(spec)) {
    const { commands, details } = schedule(service, '@daily');
    const hasStandby = completeStandbysOf(view, volume).length > 0;
    const found = advice(
      `Volume ${volume} has no scheduled backup, and ${hasStandby ? 'its standby copies deletions and damage too' : 'its data is on one disk'}.`,
      ...(targetOf(view) ? [] : [setTarget]),
      ...commands,
    );
    yield ['no-backup', { ...found, details }];
  } else if (labels.command.isSetOn(spec) && settingsOf(spec).backup.schedule !== undefined)
    yield [
      'no-backup',
      advice(
        `The files in volume ${volume} have no scheduled backup, because service ${service} stores a command's output instead.`,
        `enxame volume backup ${volume}`,
      ),
    ];
}

function* ofScheduled(
  view: ClusterView,
  state: BackupState,
  service: string,
  nowMs: number,
): Iterable<Check> {
  const { volume, record, faults, isPending, isReadOnly } = state;
  // A rehearsal is not meant to make backups.
  if (isReadOnly && view.cluster?.rehearsal === undefined)
    return yield [
      'backup-failed',
      {
        ...problem(`Volume ${volume} is not backed up, because ${whyReadOnly(view)}.`, setTarget),
        details: [
          lastGood(view, volume, nowMs),
          `If the volume needs no backup, as in staging, set ${labels.schedule.name}=off on service ${service}.`,
        ],
      },
    ];
  // Doubts, failed drills and damaged repositories have their own findings.
  const fault = faults.find((each) => each !== 'drill-failed' && each !== 'damaged');
  if (fault === 'replaced' || fault === 'collapsed' || fault === 'vanished') return;
  if (!isReadOnly && awaitsDump(view, state))
    return yield [
      'backup-unloaded',
      {
        ...problem(
          `Volume ${volume} was started empty, and no backup shows yet that its dump was loaded.`,
          `enxame volume backup ${volume}   # once you have loaded the dump`,
        ),
        details: [
          `If you no longer have the dump's file: enxame volume restore ${volume} --as ${volume}-dump`,
        ],
      },
    ];
  if (fault !== undefined) yield ofFault(view, state, fault, nowMs);
  else if (isPending)
    yield [
      'backup-pending',
      advice(describePending(view, state, service), `enxame volume backups ${volume}`),
    ];
  else if (record?.cleanupError !== undefined)
    yield [
      'backup-cleanup',
      advice(
        `Old backups of volume ${volume} could not be removed: ${record.cleanupError}`,
        `enxame volume backup ${volume}`,
      ),
    ];
  const owner = view.serviceByName(service);
  // If the named volume is mounted on the parent of the image's VOLUME, the data goes to an anonymous volume. Backups
  // are then empty, and drills still pass because they start a new database.
  if (owner !== undefined && !labels.command.isSetOn(owner.spec) && usesAnonymousVolumes(view, owner.id))
    yield [
      'backup-partial',
      advice(
        `Backups of volume ${volume} leave out an anonymous volume of service ${service}, such as its image's VOLUME. Mount a named volume at that path if it holds data, or else a tmpfs.`,
        `enxame volume backups ${volume}`,
      ),
    ];
}

function describePending(view: ClusterView, { volume, record }: BackupState, service: string): string {
  if (hasOtherKind(view, volume, view.serviceByName(service)!))
    return record!.lastBackup!.kind === 'command'
      ? `The last backup of volume ${volume} is a dump. A backup of its files is due or running.`
      : `The last backup of volume ${volume} is not a dump of service ${service}. A dump is due or running.`;
  return record?.lastBackup && (record.lastRestore ?? record.replacedAtMs)
    ? `Volume ${volume} has not been backed up since its data was replaced. A backup is due or running.`
    : `Volume ${volume} has no backup yet. The first one is due or running.`;
}

/** Whether the volume is newer than its last dump, and this cluster has not backed it up, as after a total restore. */
function awaitsDump(view: ClusterView, { volume, record }: BackupState): boolean {
  const last = record?.baseline ?? latestOf(record);
  return (
    record?.lastBackup === undefined && last?.kind === 'command' && firstUsedAtMs(view, volume) > last.atMs
  );
}

/** Says what was lost, or undefined if the volume's backups are not in doubt. */
export function describeDoubt(
  volume: string,
  record: Readonly<BackupRecord> | undefined,
): string | undefined {
  if (record?.doubt === undefined) return undefined;
  const { kind, good: backup } = record.doubt;
  const good = describeBackup(backup);
  if (kind === 'vanished')
    return `The backup target has lost backups of volume ${volume}, among them ${good}.`;
  const latest = record.baseline ? undefined : (record.lastBackup ?? latestOf(record));
  const size = latest
    ? `its latest backup has ${formatBytes(latest.sizeBytes)}, much less`
    : 'it is much smaller';
  const what =
    kind === 'replaced'
      ? `Volume ${volume} was created after ${good}, or is another copy, so it may lack that data.`
      : `Volume ${volume} may have lost data: ${size} than ${good}.`;
  return backup.id === '' ? `${what} That backup has not been found at this target.` : what;
}

/**
 * Suggests a promotion only if the standby has recorded the loss. Otherwise that would first copy the present data
 * over the standby.
 */
function promotionAfterLoss(view: ClusterView, volume: string): string[] {
  const { standby } = volumeDataOf(view, volume);
  return standby && dataNodesOf(view, volume).some((home) => recordedLossOf(view, [volume], home))
    ? [withWarning(`${standby.command}   # use the standby on ${standby.node.hostname}`, standby)]
    : [];
}

/** A doubt is about the volume's data, so it is reported also without a schedule or a writable target. */
function* ofDoubt(view: ClusterView, { volume, record, schedule }: BackupState): Iterable<Check> {
  if (record?.doubt === undefined) return;
  const { kind, good } = record.doubt;
  const { backup } = volumeDataOf(view, volume);
  const isRestorable = kind !== 'vanished' && good.id !== '' && backup !== undefined;
  const commands = [
    ...promotionAfterLoss(view, volume),
    ...(isRestorable ? [backup.command] : []),
    `enxame volume backups ${volume}`,
  ];
  const details = [
    ...(record.failure && kind !== 'replaced'
      ? [`The last attempt failed: ${firstLine(record.failure.error)}`]
      : []),
    ...(kind === 'vanished' && latestOf(record) === undefined
      ? [`If only the file volumes/${volume}/config is missing there, putting it back recovers all of them.`]
      : []),
    ...(kind !== 'vanished' && good.id === ''
      ? ['If an earlier target has that backup, set that target again, and restore it from there.']
      : []),
    ...(whyReadOnly(view) === undefined
      ? [
          `No backup of it is removed until this is settled. To accept the present state: enxame volume backup ${volume} --accept`,
        ]
      : []),
  ];
  // Without a schedule and a target this is only advice, because the user has no way to settle the doubt.
  const report = (schedule ?? targetOf(view)) ? problem : advice;
  yield [
    `backup-${kind}`,
    { ...report(describeDoubt(volume, record)!, ...(targetOf(view) ? commands : [setTarget])), details },
  ];
}

function ofFault(
  view: ClusterView,
  { volume, record }: BackupState,
  fault: Exclude<Fault, 'drill-failed' | 'damaged' | Doubt['kind']>,
  nowMs: number,
): Check {
  const { copies, backup, standby } = volumeDataOf(view, volume);
  const causeNode = copies.find(({ role, isReachable }) => role === 'current' && !isReachable)?.node.hostname;
  const [list, backUp] = [`enxame volume backups ${volume}`, `enxame volume backup ${volume}`];
  const good = lastGood(view, volume, nowMs);
  const newest = backup && backup.atMs > (standby?.stampedAtMs ?? standby?.atMs ?? 0) ? backup : standby;
  const restore =
    causeNode && newest && !standby?.isTakingOver
      ? [
          withWarning(
            `${newest.command}   # if ${causeNode} does not come back`,
            newest === standby ? standby : undefined,
          ),
        ]
      : promotionAfterLoss(view, volume);
  const retry = (what: string, ...details: string[]): Found => ({
    ...problem(what, ...restore, list, ...(causeNode ? [] : [backUp])),
    details,
    causeNode,
  });
  switch (fault) {
    case 'no-target':
      return [
        'backup-failed',
        problem(`Volume ${volume} is not backed up, because the cluster has no backup target.`, setTarget),
      ];
    case 'failed':
      return [
        'backup-failed',
        retry(`The backup of volume ${volume} failed: ${firstLine(record?.failure?.error)}`, good),
      ];
    case 'unknown':
      return [
        'backup-unknown',
        problem(
          `Cannot tell whether the backups of volume ${volume} still exist: ${firstLine(record?.listing?.error)}`,
          list,
        ),
      ];
    case 'future':
      return [
        'backup-future',
        problem(
          `The last backup of volume ${volume} is dated ${formatSpan(Math.max(record!.lastBackup!.atMs, latestOf(record)?.atMs ?? 0) - nowMs)} in the future, so its age is unknown.`,
          'enxame check   # compares the clocks of the nodes',
          backUp,
          list,
        ),
      ];
    case 'missing':
      return ['backup-late', retry(`The first backup of volume ${volume} is late.`, good)];
    case 'late':
      return ['backup-late', retry(`The backup of volume ${volume} is late. ${good}`)];
  }
}

function* ofDrill({ volume, record, schedule, faults }: BackupState, nowMs: number): Iterable<Check> {
  const { lastDrill } = record ?? {};
  if (lastDrill?.result !== 'failed') return;
  const what = `The backup of volume ${volume} failed its drill ${formatSpan(Math.max(0, nowMs - lastDrill.atMs))} ago: ${firstLine(lastDrill.detail)}`;
  const again = `enxame volume drill ${volume}`;
  if (schedule !== undefined && !faults.includes('drill-failed'))
    return yield ['drill-failed', advice(what, again)];
  const details = [
    'No backup of it is removed until a drill passes.',
    `If the files were restored, and only the health check failed because a drill has no network, set ${labels.drill.name}=off.`,
  ];
  yield ['drill-failed', { ...problem(what, again), details }];
}

/**
 * Reports backup labels that miss data. Admission cannot, because it sees only the spec: whether a volume is a device
 * or a network share is known only once a node has mounted it.
 */
function* ofIdleLabels(view: ClusterView): Iterable<Identified> {
  for (const { id } of backupSchedules.rows(view).all()) {
    const service = view.services.get(id);
    if (service === undefined || settingsOf(service.spec).backup.schedule === undefined) continue;
    const { Name: name } = service.spec;
    const shared = sharedVolumesOf(view, service);
    const reason =
      shared.length > 0
        ? `volume ${shared.join(', ')} uses a volume plugin or the "device" option`
        : 'it has no named local volume';
    const details = [
      'Only named local volumes are backed up. Copy the data into one, or back it up by other means.',
    ];
    const report = (found: Found): Identified =>
      about('backup-nothing', { type: 'service', name }, { ...found, details, service: name });
    const sets = volumeSetsOf(view, service);
    for (const volume of labels.command.isSetOn(service.spec) ? sets.flat() : []) {
      const [rival] = otherBackersOf(view, volume, name);
      if (rival === undefined) continue;
      const found = problem(
        rival.isDump
          ? `Services ${name} and ${rival.service} both store their dumps as the backups of volume ${volume}, so a restore would bring back only one of them.`
          : `Volume ${volume} gets the dumps of service ${name}, and service ${rival.service} backs up its files. A restore would bring back only one of them, and a failure of one may go unnoticed.`,
      );
      const cure = `Give ${name} a writable volume that no other service backs up.`;
      yield about('backup-shared', { type: 'service', name }, { ...found, details: [cure], service: name });
      break;
    }
    if (sets.length === 0)
      yield report(
        problem(
          `Service ${name} has the label ${labels.schedule.name}, but nothing is backed up: ${reason}.`,
        ),
      );
    else if (shared.length > 0 && !labels.command.isSetOn(service.spec))
      yield report(advice(`The backups of service ${name} leave out data: ${reason}.`));
  }
}

/** A volume without a good backup has the time 0, so that an alert on the age covers it. */
export function backupGauges(view: ClusterView, nowMs: number): Gauge[] {
  return backupStates(view, nowMs).flatMap((state) => {
    const { volume, record, schedule, faults } = state;
    if (schedule === undefined && (record === undefined || servicesMounting(view, volume).length === 0))
      return [];
    const { lastBackup, failure, lastDrill } = record ?? {};
    const values = {
      enxame_volume_backup_timestamp_seconds: (lastBackup?.atMs ?? 0) / 1_000,
      enxame_volume_backup_failed: Number(failure !== undefined),
      enxame_volume_backup_late: Number(faults.includes('late') || faults.includes('missing')),
      ...(schedule && { enxame_volume_backup_protected: Number(protectionOf(state) === 'protected') }),
      ...(lastBackup && {
        enxame_volume_backup_size_bytes: lastBackup.sizeBytes,
        enxame_volume_backup_added_bytes: lastBackup.addedBytes,
        enxame_volume_backup_pause_seconds: lastBackup.pauseMs / 1_000,
      }),
      ...(lastDrill && {
        enxame_volume_drill_timestamp_seconds: lastDrill.atMs / 1_000,
        enxame_volume_drill_failed: Number(lastDrill.result === 'failed'),
      }),
    };
    return Object.entries(values).map(([name, value]): Gauge => [name, { volume }, value]);
  });
}
