/** What the cluster stores about volume backups. The list of backups is not here: only the target knows which of them exist. */
import {
  FeatureTable,
  type ErrorCode,
  type TaskId,
  type BackupResult,
  type Change,
  type ClusterView,
  type Draft,
  type DrillResult,
  type ObjectMeta,
} from '#libs/model';
import {
  afterNewTarget,
  backupRecords,
  recordAt,
  type BackupRecord,
  type KnownBackup,
  type NodeReference,
} from '#libs/orchestrator';
import { targetOf } from '../backup/target-table.js';

/** One for each service that has or had a schedule in the label `enxame.backup`, until the label is `off`. */
export interface BackupSchedule extends ObjectMeta {
  /** The service's ID. */
  id: string;
  /** The label's value, and when it was set to that value. */
  expression: string;
  sinceMs: number;
  /** When the last backup and the last drill were requested. The next ones are counted from these. */
  backupAtMs: number;
  drillAtMs: number;
}

export const backupSchedules = new FeatureTable<BackupSchedule>({
  name: 'volume-backups/schedule',
  isStatus: true,
});

/**
 * Backups on an earlier target do not count, because the cluster can no longer restore them. What they showed about the
 * volume's data still does. The record's `target` is empty while the cluster has none.
 */
export function recordOf(view: ClusterView, volume: string): Readonly<BackupRecord> | undefined {
  return recordAt(backupRecords.rows(view).get(volume), targetOf(view)?.address ?? '');
}

export function changeRecord(view: ClusterView, { id, ...fields }: Draft<BackupRecord>): Change {
  const record = backupRecords.rows(view).get(id);
  if (record === undefined) return backupRecords.put({ id, ...fields });
  const blank = {
    lastBackup: undefined,
    failure: undefined,
    cleanupError: undefined,
    lastDrill: undefined,
    drills: undefined,
    prunedAtMs: undefined,
    isUnlocked: undefined,
    listing: undefined,
    doubt: undefined,
    baseline: undefined,
    lastRestore: undefined,
    replacedAtMs: undefined,
    ...afterNewTarget(record),
  };
  return backupRecords.patch(record, { ...(record.target !== fields.target && blank), ...fields });
}

export const operationKinds = ['backup', 'drill', 'restore'] as const;
export const operationStates = ['waiting', 'running', 'swapping', 'done', 'failed'] as const;

export interface RestorePlan {
  node: NodeReference;
  /** `into` differs from `volume` for a restore under a new name. */
  backups: {
    volume: string;
    into: string;
    backupId: string;
    at: string;
    backup?: KnownBackup;
    /** For an undo, which uses no backup: the volume on `node` that has the data. */
    fromVolume?: string;
  }[];
  /** The user named no node, so the restore goes to where the volumes are when it starts. */
  followsData?: true;
  /** Where the volumes were when the restore started, if that was not `node`. */
  formerNode?: NodeReference;
}

/** A backup, drill or restore. Any manager may request one, and the leader executes it. */
export interface BackupOperation extends ObjectMeta {
  id: string;
  kind: (typeof operationKinds)[number];
  /** The volumes whose repositories it uses. */
  volumes: string[];
  /** The name of the service whose settings and image it uses. */
  service?: string;
  isManual: boolean;
  /** The volume whose current data the user has accepted. This clears the suspected data loss of that volume only. */
  accepts?: string;
  restore?: RestorePlan;
  state: (typeof operationStates)[number];
  endedAtMs?: number;
  error?: string;
  errorCode?: ErrorCode;
  backups?: BackupResult[];
  drill?: DrillResult;
  /** The new names of the volumes that a restore has replaced. */
  replacedVolumes?: string[];
  /** The tasks that had already ended when the restore finished. Their failures say nothing about the restored data. */
  earlierTasks?: TaskId[];
}

export const backupOperations = new FeatureTable<BackupOperation>({
  name: 'volume-backups/operation',
  isStatus: true,
});

export function isActive(operation: Readonly<BackupOperation> | undefined): boolean {
  return operation !== undefined && operation.state !== 'done' && operation.state !== 'failed';
}

/** The volumes that the operation locks. */
export const touchedBy = ({ restore, volumes }: Readonly<BackupOperation>): string[] =>
  restore?.backups.map(({ into }) => into) ?? volumes;

/** The operation's place in the queue. One that has started stays in front when a new leader starts it again. */
export const placeOf = ({ state, version }: Readonly<BackupOperation>): number =>
  state === 'waiting' ? version : 0;

/** In the order of the queue. */
export function activeOperations(view: ClusterView): Readonly<BackupOperation>[] {
  return [...backupOperations.rows(view).all()].filter(isActive).sort((a, b) => placeOf(a) - placeOf(b));
}

export function activeOperationsOn(
  view: ClusterView,
  volumes: readonly string[],
): Readonly<BackupOperation>[] {
  return activeOperations(view).filter((operation) =>
    operation.volumes.some((name) => volumes.includes(name)),
  );
}
