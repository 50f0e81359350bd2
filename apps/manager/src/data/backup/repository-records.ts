/** Reads and writes the cluster's records of the repositories at its backup target, and reports their problems. */
import { faultOf, type Change, type ClusterStore, type ClusterView, type Draft } from '#libs/model';
import { servicesMounting } from '#libs/orchestrator';
import { clusterRepository, repositoryRecords, stateBackupOf, type RepositoryRecord } from '#libs/restic';
import { about, advice, problem, type Found, type Identified } from '#libs/status';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { targetOf } from './target-table.js';

type Fields = Partial<Omit<Draft<RepositoryRecord>, 'id' | 'target'>>;

export const repositoryNameOf = (volume: string | undefined): string =>
  volume === undefined ? clusterRepository : `volumes/${volume}`;

/**
 * Only `restoredFrom` outlasts a change of target. The new address may name the same repository, where the next backup
 * must not continue the line of the data that was replaced.
 */
export function repositoryRecordOf(view: ClusterView, name: string): Readonly<RepositoryRecord> | undefined {
  const record = repositoryRecords.rows(view).get(name);
  const target = targetOf(view)?.address ?? '';
  if (record === undefined || record.target === target) return record;
  const { id, version, createdAtMs, updatedAtMs, restoredFrom } = record;
  return restoredFrom === undefined
    ? undefined
    : { id, version, createdAtMs, updatedAtMs, target, restoredFrom };
}

/** Returns no changes if the record is up to date. */
export function changeRepository(view: ClusterView, id: string, fields: Fields): Change[] {
  const target = targetOf(view)?.address ?? '';
  const record = repositoryRecordOf(view, id);
  const isSame = ([name, value]: [string, unknown]): boolean =>
    String(record?.[name as keyof Fields]) === String(value);
  if (Object.entries(fields).every(isSame)) return [];
  const stored = repositoryRecords.rows(view).get(id);
  if (stored === undefined) return [repositoryRecords.put({ id, target, ...fields })];
  const blank = {
    checkedAtMs: undefined,
    checkError: undefined,
    damage: undefined,
    lostBackups: undefined,
    restoredFrom: stored.restoredFrom,
  } satisfies Record<keyof Fields, unknown>;
  return [repositoryRecords.patch(stored, { ...(stored.target !== target && blank), target, ...fields })];
}

/** `began` is the view from when the work started. The update is dropped if the backup target has changed since. */
export async function updateRepository(
  store: ClusterStore,
  began: ClusterView,
  id: string,
  fields: Fields,
): Promise<void> {
  if (changeRepository(store.view(), id, fields).length === 0) return;
  await proposeInSequence(store, () => {
    const view = store.view();
    return targetOf(view)?.address === targetOf(began)?.address ? changeRepository(view, id, fields) : [];
  });
}

/**
 * Records the damage if a restore, a drill or a download has failed on it. Otherwise the next backup would refer to the
 * same broken files, because only a repository that is known to be damaged is read completely.
 */
export async function noteFailedRead(
  store: ClusterStore,
  began: ClusterView,
  { volume, backupId = '' }: { volume: string; backupId?: string },
  error: unknown,
): Promise<void> {
  const name = repositoryNameOf(volume);
  // Check that the error names this repository, because a drill also reads other repositories and an image.
  const fault = faultOf(error);
  if (fault?.kind !== 'repository-damaged' || !fault.location.endsWith(`/${name}`)) return;
  const { damage, lostBackups = [] } = repositoryRecordOf(store.view(), name) ?? {};
  if (damage !== undefined || lostBackups.some((start) => backupId.startsWith(start))) return;
  // The caller reports the failed read, which matters more than a failure to record it.
  await updateRepository(store, began, name, { damage: 'a backup could not be read' }).catch(() => undefined);
}

/**
 * Returns the record's fields after a backup. The backup repairs only the damage that was known when it `began`; damage
 * found since then waits for the next backup. `unrepaired` is damage that this backup could not repair.
 */
export function repairedFields(began: ClusterView, name: string, unrepaired?: string): Fields {
  if (unrepaired !== undefined) return { damage: unrepaired };
  return repositoryRecordOf(began, name)?.damage === undefined ? {} : { damage: undefined };
}

/**
 * Returns the fields that record a restore before its swap, because the node's reply to the swap may get lost. If the
 * volume was already restored from another backup, it could hold either one until the swap is confirmed. The ID is then
 * left empty, which matches no backup, so the next backup would begin a new line.
 */
export function stagedFields(view: ClusterView, name: string, backupId: string): Fields {
  const { restoredFrom = backupId } = repositoryRecordOf(view, name) ?? {};
  return { restoredFrom: restoredFrom === backupId ? backupId : '' };
}

export function repositoryFindings(view: ClusterView): Identified[] {
  const cluster = { type: 'cluster', name: 'cluster' } as const;
  const isAppendOnly = stateBackupOf(view)?.access === 'append-only';
  const findings = [...repositoryRecords.rows(view).all()].flatMap(({ id }) => {
    const volume = id === clusterRepository ? undefined : id.slice('volumes/'.length);
    const service = volume && servicesMounting(view, volume)[0]?.spec.Name;
    const found = problemOf(repositoryRecordOf(view, id), volume, isAppendOnly);
    if (found === undefined) return [];
    if (volume === undefined) return about('backup-repository', cluster, found);
    return service ? about('backup-repository', { type: 'volume', name: volume }, { ...found, service }) : [];
  });
  if (!isAppendOnly) return findings;
  const appendOnly =
    'The backup target does not allow deleting, so Enxame removes no old backups. Retention is up to you.';
  return [...findings, about('backup-append-only', cluster, advice(appendOnly))];
}

function problemOf(
  record: Readonly<RepositoryRecord> | undefined,
  volume: string | undefined,
  isAppendOnly: boolean,
): Found | undefined {
  const { damage, lostBackups, checkError } = record ?? {};
  const subject = volume === undefined ? "the cluster's state and images" : `volume ${volume}`;
  if (damage !== undefined)
    return {
      ...problem(
        `The backups of ${subject} are damaged: ${damage}.`,
        `${volume === undefined ? 'enxame backup now' : `enxame volume backup ${volume}`}   # uploads the missing data again`,
      ),
      details: ['Check that no lifecycle rule expires current objects in the bucket.'],
    };
  if (lostBackups !== undefined)
    return {
      ...problem(
        `Older backups of ${subject} are damaged, and cannot be restored. The latest one is whole.`,
        `enxame backup rm ${volume === undefined ? '' : `--volume ${volume} `}${lostBackups.join(' ')}`,
      ),
      details: [
        'If the bucket keeps old versions, recover the deleted objects and back up again. Otherwise remove the damaged backups. Until then, retention removes nothing.',
        ...(isAppendOnly
          ? ['To remove them, allow deleting in the directories named "snapshots" for a moment.']
          : []),
      ],
    };
  if (checkError === undefined) return undefined;
  return problem(
    `The backups of ${subject} could not be checked: ${checkError}`,
    `enxame backup check ${volume ?? ''}`.trim(),
  );
}
