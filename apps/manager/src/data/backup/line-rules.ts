/**
 * Lists the backup lines in one repository, for either the cluster's state or a volume, and selects backups for
 * removal. Pure.
 */
import { currentLine, EnxameError, lineOf, writerGoneAfterMs, type Writer } from '#libs/model';
import { backupsIn, clusterSnapshotsOf, type Snapshot } from '#libs/restic';

export interface Entry {
  id: string;
  line: string;
  atMs: number;
  sizeBytes: number;
  host?: string | undefined;
  isKept?: boolean | undefined;
  writerId?: string | undefined;
  /** The IDs of the images that a state uses. */
  images?: string[];
}

export interface Listing {
  /** In the order in which they were written. */
  entries: Entry[];
  /**
   * Selected only by ID, never as part of a backup line, because cluster backups in several lines may share an
   * image.
   */
  images: Entry[];
  current: string | undefined;
}

export function listingOf(snapshots: readonly Snapshot[], writer: Writer, isVolume: boolean): Listing {
  if (isVolume) {
    const backups = backupsIn(snapshots);
    const entries = backups.map((each) => ({
      ...each,
      line: lineOf(each),
      host: each.writer?.host,
      writerId: each.writer?.id,
    }));
    return { entries, images: [], current: currentLine(backups, writer).map(lineOf)[0] };
  }
  const { states, images } = clusterSnapshotsOf(snapshots);
  return {
    entries: states.map((state) => ({
      ...state,
      line: state.writer,
      writerId: state.writer,
      sizeBytes: state.bytes,
    })),
    images: images.map(({ id, writer: line }) => {
      const { atMs, bytes } = snapshots.find((each) => each.id === id)!;
      return { id, line, atMs, sizeBytes: bytes };
    }),
    current: writer.id,
  };
}

export function selectForRemoval({ entries, images, current }: Listing, ids: readonly string[]): Entry[] {
  const selected = ids.flatMap((wanted) => {
    if (wanted === current)
      throw new EnxameError(
        'conflict',
        `line ${wanted} is this cluster's current line. Name single backups instead`,
      );
    const line = entries.filter((entry) => entry.line === wanted);
    if (line.length > 0) return line.filter(({ isKept }) => !isKept);
    const found = [...entries, ...images].filter(({ id }) => wanted.length >= 8 && id.startsWith(wanted));
    if (found.length !== 1) throw new EnxameError('not-found', `there is no line or backup ${wanted}`);
    return found;
  });
  return [...new Set(selected)];
}

/** Warns about each selected line that another cluster may still be writing. */
export function removalWarnings(
  { entries }: Listing,
  selected: readonly Entry[],
  writer: Pick<Writer, 'id'>,
  nowMs: number,
): string[] {
  return [...new Set(selected.map(({ line }) => line))].flatMap((line) => {
    const latest = entries.findLast((entry) => entry.line === line);
    // A backup of format 5 names neither a host nor a writer.
    if (
      latest?.host === undefined ||
      latest.writerId === writer.id ||
      nowMs - latest.atMs >= writerGoneAfterMs
    )
      return [];
    return `another cluster, on ${latest.host}, has written line ${line} recently, and may still depend on it`;
  });
}

/** Warns about selected backups that the user is likely to need. `goodAtMs` names the last one before a loss of data. */
export function valueWarnings(
  { entries, current }: Listing,
  selected: readonly Entry[],
  goodAtMs: number | undefined,
): string[] {
  const latest = entries.findLast(({ line }) => line === current);
  return selected.flatMap((entry) => {
    const subject = `backup ${entry.id.slice(0, 8)}`;
    if (entry.atMs === goodAtMs)
      return `${subject} is the last one from before the volume may have lost data`;
    if (entry === latest) return `${subject} is this cluster's latest`;
    return entry.isKept ? `${subject} was marked to be kept for good` : [];
  });
}

/**
 * Returns the IDs of the unused images of other writers whose last state backup was just removed, because those writers
 * cannot clean them up. Other writers without a state backup are skipped: they may be uploading their first.
 */
export function orphanedImages(
  snapshots: readonly Snapshot[],
  removed: readonly Entry[],
  ownWriter: string,
): string[] {
  const { states, images } = clusterSnapshotsOf(snapshots);
  const released = removed.flatMap((entry) => entry.images ?? []);
  return images
    .filter(({ id, writer }) => released.includes(id) || removed.some(({ line }) => line === writer))
    .filter(
      ({ id, writer }) =>
        writer !== ownWriter && !states.some((state) => state.writer === writer || state.images.includes(id)),
    )
    .map(({ id }) => id);
}
