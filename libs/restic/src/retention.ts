/** Which backups to remove. The periods work like those of `restic forget`, in UTC, but only complete backups count. Pure. */
import { lineOf, type KeepRule, type Retention, type VolumeBackup } from '#libs/model';

type Dated = Pick<VolumeBackup, 'atMs'> &
  Partial<Pick<VolumeBackup, 'kind' | 'isManual' | 'isKept' | 'service'>>;

const dayMs = 86_400_000;

const periodOf = {
  last: (atMs) => atMs,
  hourly: (atMs) => Math.floor(atMs / 3_600_000),
  daily: (atMs) => Math.floor(atMs / dayMs),
  // Weeks start on Monday, and 1 January 1970 was a Thursday.
  weekly: (atMs) => Math.floor((atMs / dayMs + 3) / 7),
  monthly: (atMs) => new Date(atMs).getUTCFullYear() * 12 + new Date(atMs).getUTCMonth(),
  yearly: (atMs) => new Date(atMs).getUTCFullYear(),
} satisfies Record<keyof Retention, (atMs: number) => number>;

/** One volume of a set that was just backed up together, in the set's order. `keep` is empty if all of its backups must stay. */
export interface SetMember {
  backups: readonly VolumeBackup[];
  made: VolumeBackup;
  keep: readonly KeepRule[];
  keepsAllBelowBytes?: number;
}

/**
 * Returns the expired backups of each volume. A database and its log can only be restored together, so backups that
 * were taken together expire together or not at all. Those that were taken with a volume outside this set stay.
 */
export function expiredInSet(members: readonly SetMember[]): VolumeBackup[][] {
  const keepsAll = members.some(
    ({ made, keep, keepsAllBelowBytes = 0 }) => keep.length === 0 || made.sizeBytes < keepsAllBelowBytes,
  );
  if (keepsAll) return members.map(() => []);
  // Format 5 has no sets, but the backups of one set have the same time.
  const setOf = ({ set, atMs }: VolumeBackup): string => set?.id ?? String(atMs);
  // Each backup names the service of its own volume, and a set's first volume belongs to the service that asked for it.
  const askers = new Map(
    members.flatMap(({ backups, made }, index) =>
      backups
        .filter(({ set }) => set !== undefined && set.volumes[0] === made.set?.volumes[index])
        .map((backup) => [setOf(backup), backup.service]),
    ),
  );
  const askerOf = (backup: VolumeBackup): string | undefined => askers.get(setOf(backup)) ?? backup.service;
  const expired = members.map((member) => {
    const isWithin = (name: string): boolean => member.made.set?.volumes.includes(name) ?? true;
    const backups = member.backups.filter(({ set }) => set?.volumes.every(isWithin) ?? true);
    return new Set(expiredInLine(backups, member.made, member, askerOf));
  });
  const staying = new Set(
    members.flatMap(({ backups }, index) => backups.filter((each) => !expired[index]!.has(each)).map(setOf)),
  );
  return expired.map((backups) => [...backups].filter((backup) => !staying.has(setOf(backup))));
}

/** Returns the backups that expire because of the new backup `made`. Retention applies to each line separately. */
export function expiredInLine(
  backups: readonly VolumeBackup[],
  made: VolumeBackup,
  { keep, keepsAllBelowBytes = 0 }: { keep: readonly KeepRule[]; keepsAllBelowBytes?: number },
  askerOf?: (backup: VolumeBackup) => string | undefined,
): VolumeBackup[] {
  const line = backups.filter((backup) => lineOf(backup) === lineOf(made));
  return made.sizeBytes < keepsAllBelowBytes ? [] : expiredBackups(line, made, keep, askerOf);
}

/**
 * `backups` belong to one line, and `made` is its new backup. Backups of another kind are kept, and so are those marked
 * as kept and those that a wrong clock has dated after `made`.
 */
export function expiredBackups<T extends Dated>(
  backups: readonly T[],
  made: Dated,
  retentions: readonly KeepRule[],
  askerOf = (backup: T): string | undefined => backup.service,
): T[] {
  if (retentions.length === 0) return [];
  const newestFirst = backups
    .filter(({ kind, atMs, isKept }) => kind === made.kind && atMs <= made.atMs && !isKept)
    // Reverse before the stable sort, so that of two backups with the same time, the one written later comes first.
    .reverse()
    .sort((a, b) => b.atMs - a.atMs);
  const kept = new Set(
    retentions.flatMap(({ exceptFor = [], ...retention }) => {
      const counted = newestFirst.filter((backup) => !exceptFor.includes(askerOf(backup) ?? ''));
      return keptBy(retention, counted, made.atMs);
    }),
  );
  return newestFirst.slice(1).filter((backup) => !kept.has(backup));
}

function keptBy<T extends Dated>(retention: Retention, newestFirst: readonly T[], nowMs: number): T[] {
  // Unless `last` is set, keep manual backups for a day. Users make them before a risky change, so the next backup in
  // the same hour must not replace them.
  const kept = retention.last
    ? []
    : newestFirst.filter(({ isManual, atMs }) => isManual && nowMs - atMs < dayMs);
  for (const [name, period] of Object.entries(periodOf)) {
    const lastOfEach = newestFirst.filter(
      ({ atMs }, index) => index === 0 || period(atMs) !== period(newestFirst[index - 1]!.atMs),
    );
    // The oldest backup is also kept if fewer periods have a backup than the policy allows.
    kept.push(...[...lastOfEach, ...newestFirst.slice(-1)].slice(0, retention[name as keyof Retention] ?? 0));
  }
  return kept;
}
