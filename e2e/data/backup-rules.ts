/**
 * The rules by which clusters share a backup target, for the model test. There are two sets: the current rules,
 * combined as the leader and the node combine them, and those of 0.6.0.
 */
import { ownBackups, restoreCandidates, type Retention, type VolumeBackup, type Writer } from '#libs/model';
import type { BackupRecord } from '#libs/orchestrator';
import { expiredBackups, expiredInLine, stateCandidates, type StateSnapshot } from '#libs/restic';
import { chooseLineToWrite, type Situation } from '../../apps/agent/src/engine/volume-backups/choose-line.js';
import { chooseForCluster } from '../../apps/cli/src/cluster/volume-choice.js';
import {
  afterBackup,
  afterInspection,
  afterListing,
  afterRestore,
  collapseLimitOf,
  knownBackup,
  referenceOf,
} from '../../apps/manager/src/data/volume-backups/doubts.js';
import { faultsOf, stopsRetention } from '../../apps/manager/src/data/volume-backups/protection.js';

/** The state of one cluster. */
export interface Member {
  writer: Writer;
  volume: Situation['volume'];
  record: Partial<BackupRecord>;
  restoredFrom?: string | undefined;
}

export interface Rules {
  /**
   * Adds the backup `made`, which has not been assigned to a line of backups yet. Returns the repository's backups
   * afterwards, or undefined if the backup is refused.
   */
  backUp(
    member: Member,
    backups: VolumeBackup[],
    made: VolumeBackup,
    keep: Retention,
  ): VolumeBackup[] | undefined;
  /** Returns the backups that `enxame volume restore` could choose. */
  choose(member: Member, backups: VolumeBackup[], limitMs?: number): VolumeBackup[];
  restored(member: Member, backup: VolumeBackup): void;
  /**
   * `chooseState` returns the states that `enxame restore --from` could choose. `chooseWithState` returns the volume
   * backup that is restored with a state.
   */
  chooseState(states: StateSnapshot[]): StateSnapshot[];
  chooseWithState(writer: Writer, backups: VolumeBackup[]): VolumeBackup | undefined;
  /** Returns the problems that `enxame status` reports once the leader has listed the target. */
  problems(member: Member, backups: VolumeBackup[], nowMs: number): string[];
  hasRehearsals: boolean;
}

const faults = ({ record }: Member, nowMs: number) =>
  faultsOf({
    record: record as BackupRecord,
    hasTarget: true,
    missingAtMs: Infinity,
    lateAtMs: Infinity,
    hasDrills: false,
    nowMs,
  });

function survey(member: Member, backups: VolumeBackup[], nowMs: number): void {
  const latest = restoreCandidates(backups, { writer: member.writer }).at(-1);
  Object.assign(
    member.record,
    afterListing(member.record, { backups, latest, own: ownBackups(backups, member.writer) }, nowMs),
  );
}

export const today: Rules = {
  backUp(member, backups, draft, keep) {
    const { record } = member;
    const nowMs = draft.atMs;
    survey(member, backups, nowMs);
    Object.assign(record, afterInspection(record, member.volume));
    const hasBackups = record.lastBackup !== undefined;
    const { place, objection } = chooseLineToWrite({ ...member, backups, nowMs, hasBackups });
    if (objection !== undefined && !draft.isManual) {
      record.failure = { atMs: nowMs, error: objection };
      return undefined;
    }
    const made = { ...draft, ...place };
    const expired = expiredInLine([...backups, made], made, {
      keep: faults(member, nowMs).some(stopsRetention) ? [] : [keep],
      keepsAllBelowBytes: collapseLimitOf(referenceOf(record), 'files'),
    });
    Object.assign(record, afterBackup(record, knownBackup(made), { nowMs, accepts: false }));
    Object.assign(record, { lastBackup: { ...made, durationMs: 0 }, failure: undefined });
    member.restoredFrom = undefined;
    return [...backups, made].filter((backup) => !expired.includes(backup));
  },
  choose: ({ writer }, backups, limitMs) => restoreCandidates(backups, { writer, limitMs }),
  restored(member, backup) {
    member.restoredFrom = backup.id;
    Object.assign(member.record, afterRestore(member.record, knownBackup(backup)));
  },
  chooseState: (states) => stateCandidates(states, {}),
  chooseWithState(writer, backups) {
    try {
      return chooseForCluster('data', new Map([['data', backups]]), { writer })?.backup;
    } catch {
      // The restore names the volume as a problem, and exits with 1.
      return undefined;
    }
  },
  problems(member, backups, nowMs) {
    survey(member, backups, nowMs);
    return faults(member, nowMs);
  },
  hasRehearsals: true,
};

const byTime = <T extends { atMs: number }>(list: T[]): T[] => list.toSorted((a, b) => a.atMs - b.atMs);

/** One history for each repository, ordered by the clocks. A backup is good if its job succeeded. */
export const version06: Rules = {
  backUp({ volume, record }, backups, made, keep) {
    const latest = byTime(backups).at(-1);
    const isOtherCopy = latest !== undefined && latest.volumeCreatedAtMs !== volume.createdAtMs;
    const isRefused =
      isOtherCopy && !made.isManual && (volume.createdAtMs <= latest.atMs || volume.moveId === undefined);
    record.failure = isRefused ? { atMs: made.atMs, error: 'refused' } : undefined;
    if (isRefused) return undefined;
    const expired = expiredBackups([...backups, made], made, [keep]);
    return [...backups, made].filter((backup) => !expired.includes(backup));
  },
  choose: (_member, backups, limitMs = Infinity) =>
    byTime(backups)
      .filter(({ atMs }) => atMs <= limitMs)
      .slice(-1),
  restored: () => undefined,
  chooseState: (states) => [...new Map(byTime(states).map((state) => [state.clusterId, state])).values()],
  chooseWithState: (_writer, backups) => byTime(backups).at(-1),
  problems: ({ record }) => (record.failure ? ['failed'] : []),
  hasRehearsals: false,
};
