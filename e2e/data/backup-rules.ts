/**
 * The rules by which clusters share a backup target, for the model test. There are two sets: the current rules,
 * combined as the leader and the node combine them, and naive ones, which show that the test can fail.
 */
import { ownBackups, restoreCandidates, type Retention, type VolumeBackup, type Writer } from '#libs/model';
import {
  afterNewTarget,
  collapseLimitOf,
  knownBackup,
  lossIn,
  referenceOf,
  type BackupRecord,
} from '#libs/orchestrator';
import { expiredBackups, expiredInLine, stateCandidates, type StateSnapshot } from '#libs/restic';
import { chooseLineToWrite, type Situation } from '../../apps/agent/src/engine/volume-backups/choose-line.js';
import { inheritedFrom } from '../../apps/cli/src/cluster/older-state.js';
import { chooseForCluster } from '../../apps/cli/src/cluster/volume-choice.js';
import {
  afterBackup,
  afterInspection,
  afterListing,
  afterRestore,
} from '../../apps/manager/src/data/volume-backups/doubts.js';
import { faultsOf, stopsRetention } from '../../apps/manager/src/data/volume-backups/protection.js';

/** The state of one cluster. */
export interface Member {
  writer: Writer;
  volume: Situation['volume'];
  record: Partial<BackupRecord>;
  restoredFrom?: string | undefined;
}

/** `isUnrecorded`: the leader dies after the node has stored the backup. */
export interface Job {
  keep: Retention;
  accepts?: boolean;
  isUnrecorded?: boolean;
}

export interface Rules {
  /**
   * Adds the backup `made`, which has not been assigned to a line of backups yet. Returns the repository's backups
   * afterwards, or undefined if the backup is refused.
   */
  backUp(member: Member, backups: VolumeBackup[], made: VolumeBackup, job: Job): VolumeBackup[] | undefined;
  /** Returns the backups that `enxame volume restore` could choose. */
  choose(member: Member, backups: VolumeBackup[], limitMs?: number): VolumeBackup[];
  restored(member: Member, backups: VolumeBackup[], backup: VolumeBackup): void;
  /** Called before a move gives the volume a new copy. */
  moving(member: Member): void;
  /** These two return the record after a change of target, and in a restored cluster. */
  atNewTarget(record: Member['record']): Member['record'];
  inherited(record: Member['record']): Member['record'];
  /**
   * `chooseState` returns the states that `enxame restore --from` could choose. `chooseWithState` returns the volume
   * backup that is restored with a state, and whether the restore and its drill then exit with 1.
   */
  chooseState(states: StateSnapshot[]): StateSnapshot[];
  chooseWithState(
    state: Pick<Member, 'writer' | 'record'>,
    backups: VolumeBackup[],
  ): { backup: VolumeBackup | undefined; fails: boolean };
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

function survey({ record, writer }: Member, backups: VolumeBackup[], nowMs: number): void {
  Object.assign(record, afterListing(record, { backups, writer }, nowMs));
}

export const today: Rules = {
  backUp(member, backups, draft, { keep, accepts = false, isUnrecorded }) {
    const { record, writer } = member;
    const nowMs = draft.atMs;
    survey(member, backups, nowMs);
    const isOwn = ownBackups(backups, writer).some(({ atMs }) => atMs === referenceOf(record)?.atMs);
    Object.assign(record, afterInspection(record, member.volume, isOwn));
    const hasBackups = record.lastBackup !== undefined;
    const restoredFrom = record.doubt?.kind === 'replaced' ? '' : member.restoredFrom;
    const { place, objection } = chooseLineToWrite({ ...member, backups, nowMs, hasBackups, restoredFrom });
    if (objection !== undefined && !draft.isManual) {
      record.failure = { atMs: nowMs, error: objection };
      return undefined;
    }
    const made = { ...draft, ...place, ...(accepts && { isAccepted: true as const }) };
    const expired = expiredInLine([...backups, made], made, {
      keep: !accepts && faults(member, nowMs).some(stopsRetention) ? [] : [keep],
      keepsAllBelowBytes: accepts ? 0 : collapseLimitOf(referenceOf(record), 'files'),
    });
    if (!isUnrecorded) {
      Object.assign(record, afterBackup(record, knownBackup(made), { nowMs, accepts }));
      Object.assign(record, { lastBackup: { ...made, durationMs: 0 }, failure: undefined });
      member.restoredFrom = undefined;
    }
    return [...backups, made].filter((backup) => !expired.includes(backup));
  },
  choose: ({ writer }, backups, limitMs) => restoreCandidates(backups, { writer, limitMs }),
  restored(member, backups, backup) {
    const { record, writer } = member;
    survey(member, backups, backup.atMs);
    member.restoredFrom = backup.id;
    record.lastRestore = {} as BackupRecord['lastRestore'];
    Object.assign(
      record,
      afterRestore(record, knownBackup(backup), lossIn(backup, { backups, writer }, record)),
    );
  },
  moving: ({ record, volume }) => void Object.assign(record, afterInspection(record, volume)),
  atNewTarget: afterNewTarget,
  inherited: (record) => inheritedFrom(record) ?? {},
  chooseState: (states) => stateCandidates(states, {}),
  chooseWithState({ writer, record }, backups) {
    try {
      const { backup, loss, gap } =
        chooseForCluster('data', new Map([['data', backups]]), { writer, record }) ?? {};
      return { backup, fails: backup === undefined || (loss ?? gap) !== undefined };
    } catch {
      return { backup: undefined, fails: true };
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
export const naive: Rules = {
  backUp({ volume, record }, backups, made, { keep }) {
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
  moving: () => undefined,
  atNewTarget: () => ({}),
  inherited: () => ({}),
  chooseState: (states) => [...new Map(byTime(states).map((state) => [state.clusterId, state])).values()],
  chooseWithState: (_state, backups) => ({ backup: byTime(backups).at(-1), fails: backups.length === 0 }),
  problems: ({ record }) => (record.failure ? ['failed'] : []),
  hasRehearsals: false,
};
