/** Turns the content of a data directory into the core's initial state. */
import { EnxameError } from '#libs/model';
import { outlineOf, termInOutline } from '../core/outline.js';
import type { Recovered, SnapshotMeta } from '../core/types.js';
import type { WalContent } from '../wal/wal-content.js';

/** Combines the snapshot and the log. Throws `data-damaged` if there is a gap between them. */
export function recover(dir: string, snapshot: SnapshotMeta | undefined, content: WalContent): Recovered {
  const base = snapshot?.index ?? 0;
  const { hardState } = content;
  if ((content.snapshot?.index ?? 0) > base) {
    throw new EnxameError(
      'data-damaged',
      `raft data directory ${dir}: the log requires the snapshot at index ${content.snapshot?.index}, which is missing`,
    );
  }
  const { outline, entries } = content;
  const log = outline ?? outlineOf(entries);
  // The log can conflict with the snapshot if a crash came after a leader's snapshot was saved, but before the diverged
  // log was discarded.
  const goneAstray = (termInOutline(log, base) ?? snapshot?.term) !== snapshot?.term;
  const isEmpty = goneAstray || log.last <= base;
  if (!isEmpty && log.first > base + 1) {
    throw new EnxameError(
      'data-damaged',
      `raft data directory ${dir}: entries ${base + 1} to ${log.first - 1} are missing`,
    );
  }
  const last = isEmpty ? base : log.last;
  if (hardState.commit > last) {
    throw new EnxameError(
      'data-damaged',
      `raft data directory ${dir}: entries up to ${hardState.commit} were committed, but the log ends at ${last}`,
    );
  }
  return {
    hardState: { ...hardState, commit: Math.max(hardState.commit, base) },
    ...(snapshot === undefined ? {} : { snapshot }),
    ...(isEmpty || outline === undefined ? {} : { outline }),
    entries: isEmpty ? [] : entries.filter((entry) => entry.index > base),
  };
}

export function lastIndexOf({ snapshot, outline, entries }: Recovered): number {
  return entries.at(-1)?.index ?? outline?.last ?? snapshot?.index ?? 0;
}
