/**
 * Remembers which backups have passed or failed a drill. The history is kept as the last lines of the last drill's
 * `detail`, in words, because earlier versions show that text. A backup is named by its time, which unlike its ID
 * never changes. Pure.
 */
import { drillOutcomes, type DrillResult } from '#libs/model';
import { latestOf, type BackupRecord, type KnownBackup } from './backup-records.js';

export interface DrilledBackup {
  atMs: number;
  /** Empty if no service mounted the volume. */
  service: string;
  result: DrillResult['result'];
}

type LastDrill = NonNullable<BackupRecord['lastDrill']>;
type Drilled = Pick<BackupRecord, 'lastDrill' | 'listing' | 'lastBackup'>;

const entriesMax = 10;
const entryPattern = new RegExp(
  `^Drill of the backup of (\\S+Z)(?: for (\\S+))?: (${drillOutcomes.join('|')})$`,
);

const instant = (atMs: number): string => new Date(atMs).toISOString();
const linesOf = (drill: DrillResult | undefined): string[] => drill?.detail?.split('\n') ?? [];

/** In the order of the drills. */
export function drillHistoryOf(drill: DrillResult | undefined): DrilledBackup[] {
  return linesOf(drill).flatMap((line) => {
    const [, at, service = '', result] = entryPattern.exec(line) ?? [];
    return at ? { atMs: Date.parse(at), service, result: result as DrillResult['result'] } : [];
  });
}

/** Why the drill failed or started nothing, without the history. */
export function drillReasonOf(drill: DrillResult): string | undefined {
  return (
    linesOf(drill)
      .filter((line) => !entryPattern.test(line))
      .join('\n') || undefined
  );
}

/** A backup has failed if any of the services that share the volume has failed on it. */
export function drillOfBackup(
  record: Pick<BackupRecord, 'lastDrill'> | undefined,
  backup: Pick<KnownBackup, 'atMs'>,
): DrillResult['result'] | undefined {
  const own = drillHistoryOf(record?.lastDrill).filter(({ atMs }) => atMs === backup.atMs);
  return (own.find(({ result }) => result === 'failed') ?? own.at(-1))?.result;
}

/** The failures that no later drill of the same service has followed. */
export function openFailuresIn(history: readonly DrilledBackup[]): DrilledBackup[] {
  const last = new Map(history.map((each) => [each.service, each]));
  return [...last.values()].filter(({ result }) => result === 'failed');
}

/**
 * `tested` is absent if the drill has shown nothing about a backup. The last backup that passed is never dropped, and
 * neither are the latest open failures.
 */
export function withHistory(
  drill: LastDrill,
  before: DrillResult | undefined,
  tested?: DrilledBackup,
): LastDrill {
  const all = drillHistoryOf(before).filter(
    ({ atMs, service }) => atMs !== tested?.atMs || service !== tested.service,
  );
  if (tested !== undefined) all.push(tested);
  const passed = all.findLast(({ result }) => result === 'healthy');
  const kept = [passed, ...openFailuresIn(all).slice(-entriesMax)];
  const lines = all
    .filter((each, index) => kept.includes(each) || index >= all.length - entriesMax)
    .map(
      ({ atMs, service, result }) =>
        `Drill of the backup of ${instant(atMs)}${service && ` for ${service}`}: ${result}`,
    );
  const detail = [drillReasonOf(drill) ?? [], lines].flat().join('\n');
  return { ...drill, ...(detail && { detail }) };
}

/**
 * Describes the failed drill that speaks against this backup: its own (`isOwn`), or else the last drill, if the backup
 * is of that time or later. What broke one backup usually breaks the next ones too.
 */
export function failedDrillOf(
  volume: string,
  record: Drilled | undefined,
  backup: Pick<KnownBackup, 'atMs'>,
): { text: string; isOwn: boolean } | undefined {
  const { lastDrill } = record ?? {};
  if (lastDrill === undefined) return undefined;
  const history = drillHistoryOf(lastDrill);
  const isOwn = drillOfBackup(record, backup) === 'failed';
  const hasFailed = lastDrill.result === 'failed';
  const isLast = hasFailed && backup.atMs >= Math.min(lastDrill.atMs, latestOf(record)?.atMs ?? Infinity);
  if (!isOwn && !isLast) return undefined;
  const knowsReason = isLast || (hasFailed && history.at(-1)?.atMs === backup.atMs);
  const reason = knowsReason ? `: ${linesOf(lastDrill)[0]}` : '';
  const what = isOwn
    ? `this backup of ${volume} failed its drill${reason}`
    : `the last drill of ${volume} failed${reason}`;
  const passed = history.findLast(
    (each) => each.atMs !== backup.atMs && drillOfBackup(record, each) === 'healthy',
  );
  const hint = passed ? `The backup of ${instant(passed.atMs).replace(/\.\d+/, '')} passed one. ` : '';
  return { isOwn, text: `${what}. ${hint}For other backups, see: enxame volume backups ${volume}` };
}
