/** Keeps a restored cluster from repeating or undoing operations that happened after its backup was made. Pure. */
import { isCommandRun, type Change, type ClusterView, type FeatureRow } from '#libs/model';
import {
  backupRecords,
  cronRuns,
  cronStarts,
  heldServices,
  isActiveMove,
  promotions,
  recordAt,
  volumeLocks,
  volumeMoves,
  volumeTurns,
  type BackupRecord,
  type Knowledge,
} from '#libs/orchestrator';
import { backupTargets, repositoryRecords, targetId } from '#libs/restic';

/** The fields of the manager's token table that a restore needs. */
type Token = FeatureRow & { name: string; role: string; expiresAtMs?: number; isSession?: true };

type Deployment = FeatureRow & { stack: string; number: number; state: string; steps: { state: string }[] };

type Inherited = Knowledge & Pick<BackupRecord, 'lastDrill' | 'drills'>;

const tokenTable = 'api-tokens/token';
const deploymentTable = 'deployments/deployment';
/**
 * Tables of unfinished operations, which must not resume. Repeating a volume's restore, for example, would replace
 * newer data.
 */
const tablesOfWork = [
  volumeLocks.name,
  volumeTurns.name,
  heldServices.name,
  'volume-backups/operation',
  'alerts/message',
] as const;
export const scheduledJobsNote =
  'Scheduled jobs continue at their next time. Runs since the backup are not repeated; to make one up, use: enxame cron run SERVICE';
const unknownOutcome = 'the cluster was restored from a backup that does not show how this ended';

export interface Adjustment {
  changes: Change[];
  /** Lines for the summary. */
  notes: string[];
}

const tokensIn = (view: ClusterView): Token[] => [...view.table(tokenTable).all()] as Token[];

/** The API tokens that a restore makes valid, as `NAME (ROLE)`. */
export function returningTokens(view: ClusterView, nowMs: number): string[] {
  return tokensIn(view)
    .filter(({ isSession, expiresAtMs = Infinity }) => !isSession && expiresAtMs > nowMs)
    .map(({ name, role }) => `${name} (${role})`)
    .sort();
}

/** A restored cluster starts its own lines of backups. It keeps only what it needs to judge the earlier ones. */
export function inheritedFrom({
  listing,
  doubt,
  baseline,
  lastDrill,
  drills,
}: Inherited): Inherited | undefined {
  return (
    (listing?.latest ?? doubt ?? baseline) && {
      listing,
      doubt,
      baseline,
      ...(lastDrill && { lastDrill }),
      ...(drills && { drills }),
    }
  );
}

/** A state that was backed up just after a change of target still has the records about the former one. */
export function recordIn(view: ClusterView, volume: string): Readonly<BackupRecord> | undefined {
  return recordAt(
    backupRecords.rows(view).get(volume),
    backupTargets.rows(view).get(targetId)?.address ?? '',
  );
}

export function planOlderState(
  view: ClusterView,
  { nowMs, revokeTokens }: { nowMs: number; revokeTokens: boolean },
): Adjustment {
  const changes: Change[] = [];
  const notes: string[] = [];
  for (const table of [...tablesOfWork, repositoryRecords.name])
    for (const { id } of view.table(table).all()) changes.push({ op: 'delete', table, id });
  for (const { id } of backupRecords.rows(view).all()) {
    const { target = '', ...record } = recordIn(view, id) ?? {};
    const inherited = inheritedFrom(record);
    changes.push(
      backupRecords.delete(id),
      ...(inherited ? [backupRecords.put({ id, target, ...inherited })] : []),
    );
  }
  for (const { id, spec } of view.services.all())
    if (isCommandRun(spec)) changes.push({ op: 'delete', table: 'services', id });
  for (const move of volumeMoves.rows(view).all())
    if (isActiveMove(move)) changes.push(volumeMoves.patch(move, { state: 'failed', error: unknownOutcome }));

  for (const promotion of promotions.rows(view).all())
    if (promotion.state === 'running')
      changes.push(promotions.patch(promotion, { state: 'failed', error: unknownOutcome }));
  // Fail unfinished deployments. Otherwise the leader would resume one: run its migration, prune services, or undo it
  // because its tasks are waiting for their volumes.
  for (const row of [...view.table(deploymentTable).all()] as Deployment[]) {
    if (row.state !== 'running' && row.state !== 'waiting') continue;
    changes.push(failedDeployment(row));
    notes.push(
      `Deployment ${row.number} of stack ${row.stack} had not ended when the backup was made, and does not go on. See how far it was: enxame stack status ${row.stack}`,
    );
  }

  for (const run of cronRuns.rows(view).all())
    if (run.state === 'running')
      changes.push(cronRuns.patch(run, { state: 'failed', reason: unknownOutcome }));
  const starts = [...cronStarts.rows(view).all()];
  for (const start of starts) changes.push(cronStarts.patch(start, { sinceMs: nowMs }));
  if (starts.length > 0) notes.push(scheduledJobsNote);

  for (const { id, isSession } of tokensIn(view))
    if (isSession || revokeTokens) changes.push({ op: 'delete', table: tokenTable, id });
  const tokens = returningTokens(view, nowMs).join(', ');
  if (tokens !== '')
    notes.push(
      revokeTokens
        ? `Revoked these API tokens: ${tokens}.`
        : `These API tokens are valid again, even if you revoked them after the backup: ${tokens}. Revoke one with: enxame token rm NAME`,
    );
  notes.push(
    'The join tokens are those of the backup. If you had replaced them since, run "docker swarm join-token --rotate" for worker and manager.',
  );
  return { changes, notes };
}

function failedDeployment({ id, steps, shownAs }: Deployment): Change {
  const fields = {
    state: 'failed',
    reason: unknownOutcome,
    steps: steps.map((step) => (step.state === 'queued' ? { ...step, state: 'skipped' } : step)),
    // Release the unique key, which would keep the stack's next deployment from starting.
    uniqueKeys: {},
    shownAs: shownAs && { ...shownAs, attributes: { ...shownAs.attributes, state: 'failed' } },
  };
  return { op: 'patch', table: deploymentTable, id, fields };
}
