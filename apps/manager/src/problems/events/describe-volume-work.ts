/** Describes moves, promotions, backups, drills and restores of volumes for the event history. Pure. */
import type { AppliedChange, ClusterView, RowChange } from '#libs/model';
import {
  backupRecords,
  isActiveMove,
  lostSecondsOf,
  promotions,
  usersOf,
  volumeMoves,
  volumeTurns,
  withDrillsOfDetail,
  type BackupRecord,
  type Promotion,
  type VolumeMove,
} from '#libs/orchestrator';
import {
  backupOperations,
  isActive,
  type BackupOperation,
  type RestorePlan,
} from '../../data/volume-backups/tables.js';
import { uncopiedDataOf } from '../../data/standbys/uncopied-data.js';

export interface VolumeWork {
  volume: string;
  service?: string | undefined;
  message: string;
  /** Set if the work failed. It may name files or the backup target, so it is not part of the message that viewers see. */
  error?: string | undefined;
  /** Set if the event is sent to alert destinations. */
  alert?: { key: string; commands: string[] };
}

export function describeVolumeWork(change: AppliedChange, view: ClusterView): VolumeWork[] {
  const changes = [change];
  return [
    ...volumeMoves.changesIn({ changes }).flatMap(ofMove),
    ...promotions.changesIn({ changes }).flatMap((each) => ofPromotion(view, each)),
    ...backupRecords.changesIn({ changes }).flatMap((record) => [...ofRecord(record)]),
    ...backupOperations.changesIn({ changes }).flatMap(ofRestore),
    ...(change.author === undefined ? [] : ofRequest(change, change.author)),
  ].map((work) => ({ ...work, service: work.service ?? serviceWith(view, work.volume) }));
}

/** Describes who requested or cancelled work. The leader does the work later, so its other events have no author. */
function* ofRequest(change: AppliedChange, author: string): Generator<VolumeWork> {
  const changes = [change];
  const work = (volume: string, subject: string, verb = 'requested'): VolumeWork => ({
    volume,
    message: `${subject} was ${verb} by ${author}.`,
  });
  for (const { before, after } of backupOperations.changesIn({ changes })) {
    const { kind, volumes, restore } = (after ?? before)!;
    if (isActive(before) === isActive(after)) continue;
    const verb = isActive(after) ? 'requested' : 'cancelled';
    if (restore) for (const each of restore.backups) yield work(each.volume, restoreTitle(each), verb);
    else for (const volume of volumes) yield work(volume, `A ${kind} of volume ${volume}`, verb);
  }
  for (const { before, after } of promotions.changesIn({ changes })) {
    if (after === undefined || after.state === before?.state || after.state === 'done') continue;
    const subject = `The promotion of the standby of ${after.volumes.join(', ')} on ${after.to.hostname}`;
    yield work(after.volumes[0]!, subject, after.state === 'running' ? 'requested' : 'cancelled');
  }
  for (const { before, after } of volumeMoves.changesIn({ changes })) {
    if (after === undefined || isActiveMove(before) === isActiveMove(after)) continue;
    const subject = `The move of volume ${after.id} to ${after.to.hostname}`;
    yield work(after.id, subject, isActiveMove(after) ? 'requested' : 'cancelled');
  }
  for (const { before, after } of volumeTurns.changesIn({ changes }))
    if (!before && after?.move)
      for (const volume of after.volumes) yield work(volume, `A move of volume ${volume}`);
}

function serviceWith(view: ClusterView, volume: string): string | undefined {
  return [...view.services.all()].find(({ spec }) =>
    spec.TaskTemplate.ContainerSpec?.Mounts?.some(({ Source }) => Source === volume),
  )?.spec.Name;
}

function ofMove({ before, after }: RowChange<VolumeMove>): VolumeWork[] {
  if (after === undefined) return [];
  const { id: volume, from, to, state, error = '' } = after;
  if (state === before?.state || (isActiveMove(before) && isActiveMove(after))) return [];
  const subject = `The move of volume ${volume} from ${from.hostname} to ${to.hostname}`;
  if (state === 'failed') return [{ volume, message: `${subject} failed.`, error }];
  return [{ volume, message: `${subject} ${state === 'done' ? 'is complete' : 'started'}.` }];
}

function ofPromotion(view: ClusterView, { before, after }: RowChange<Promotion>): VolumeWork[] {
  if (after?.lateWriter !== undefined && before?.lateWriter === undefined) {
    const {
      volumes: [volume = ''],
      from,
      to,
      lateWriter,
    } = after;
    const message = `On ${from.hostname}, ${lateWriter}. Its writes do not reach the new home ${to.hostname}. They stay in the old copy, so look at that before you remove it.`;
    return [
      { volume, message, alert: { key: `late-writer/volume/${volume}`, commands: ['enxame volume ls'] } },
    ];
  }
  if (after === undefined || after.state === before?.state || after.state === 'running') return [];
  const { volumes, from, to, state, error = '', loss, isAutomatic, diskFault } = after;
  const cause = isAutomatic ? 'that node is down' : diskFault;
  const volume = volumes[0]!;
  const subject = `The standby of ${volumes.length === 1 ? 'volume' : 'volumes'} ${volumes.join(', ')} on ${to.hostname}`;
  if (state === 'failed') return [{ volume, message: `${subject} could not be promoted.`, error }];
  const promoted = `${subject} has taken over from ${from.hostname}${cause ? ` by itself, because ${cause}` : ''}.`;
  const uncopied = usersOf(view, volumes).flatMap((service) => uncopiedDataOf(view, service, !loss));
  const rest = uncopied.length > 0 ? ` The standby did not include ${uncopied.join(' or ')}.` : '';
  const alert = { key: `promoted/volume/${volume}`, commands: ['enxame volume ls'] };
  if (after.isReturn && loss === undefined) {
    const message = `${promoted} A service could not start on ${from.hostname}, so a failover to it would not work either.`;
    return [
      { volume, message, alert: { ...alert, commands: [`docker node ps --no-trunc ${from.hostname}`] } },
    ];
  }
  if (loss === undefined)
    return [{ volume, message: `${promoted} Nothing was lost.${rest}`, ...(diskFault && { alert }) }];
  const since = new Date(loss.sinceMs).toISOString().replace(/\.\d+/, '');
  const message = `${promoted} At most ${lostSecondsOf(loss)} seconds of writes were lost, those since ${since}.${after.doubt ? ` But ${after.doubt}.` : ''}${rest}`;
  return [{ volume, message, alert }];
}

/** Describes backups and drills from the volume's record, because a scheduled operation is deleted when it ends. */
function* ofRecord({ before, after }: RowChange<BackupRecord>): Generator<VolumeWork> {
  if (after === undefined) return;
  const { id: volume, lastBackup, failure, lastDrill } = withDrillsOfDetail(after);
  if (lastBackup && lastBackup.atMs !== before?.lastBackup?.atMs)
    yield { volume, message: `Volume ${volume} was backed up.` };
  if (failure && failure.atMs !== before?.failure?.atMs)
    yield { volume, message: `A backup of volume ${volume} failed.`, error: failure.error };
  if (lastDrill === undefined || lastDrill.atMs === before?.lastDrill?.atMs) return;
  const { result } = lastDrill;
  const subject = `A drill of volume ${volume}`;
  if (result === 'failed') yield { volume, message: `${subject} failed.`, error: lastDrill.detail ?? '' };
  else if (lastDrill.wasOnlyRead)
    yield { volume, message: `${subject} verified the backup, but had no room to restore it.` };
  else if (result === 'restored')
    yield { volume, message: `${subject} restored the files, but started nothing.` };
  else yield { volume, message: `${subject} passed.` };
}

function restoreTitle({ volume, into, at, fromVolume }: RestorePlan['backups'][number]): string {
  return fromVolume
    ? `An undo of the restore of volume ${volume}`
    : `A restore of volume ${volume}${into === volume ? '' : ` into ${into}`} from the backup of ${at}`;
}

function ofRestore({ before, after }: RowChange<BackupOperation>): VolumeWork[] {
  if (after?.restore === undefined || after.state === before?.state) return [];
  const { state, service, restore, error = '' } = after;
  if (state !== 'done' && state !== 'failed') return [];
  return restore.backups.map((backup) => {
    const [{ volume }, subject] = [backup, restoreTitle(backup)];
    return state === 'failed'
      ? { volume, service, message: `${subject} failed.`, error }
      : { volume, service, message: `${subject} succeeded.` };
  });
}
