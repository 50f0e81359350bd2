/**
 * Keeps a backup's description in the tags of its restic snapshot. restic also stores a snapshot when files were unreadable or its input
 * ended early. So a snapshot is uploaded as `incomplete`, and becomes a backup only when the whole job has succeeded. Pure.
 */
import { backupKinds, inWrittenOrder, type VolumeBackup } from '#libs/model';

interface Snapshot {
  id: string;
  tags: string[];
}

export type Manifest = Omit<VolumeBackup, 'id' | 'isKept'>;

export const incompleteTag = 'incomplete';
export const keepTag = 'keep';
const completeTag = 'complete';
const branchTag = 'branch';
const manifestPrefix = 'manifest=';

export const writerTag = (id: string): string => `writer=${id}`;

/** Returns a complete backup's tags. The manifest is encoded as base64url, because restic splits tags at commas. */
export function tagsOf(manifest: Manifest): string[] {
  return [
    manifest.isBranch ? branchTag : completeTag,
    ...(manifest.writer === undefined ? [] : [writerTag(manifest.writer.id)]),
    manifestPrefix + Buffer.from(JSON.stringify(manifest)).toString('base64url'),
  ];
}

/**
 * Returns the backups in the order in which they were written. Snapshots that other tools have put into the repository
 * are neither listed nor removed.
 */
export function backupsIn(snapshots: readonly Snapshot[]): VolumeBackup[] {
  return inWrittenOrder(
    snapshots.flatMap(({ id, tags }): VolumeBackup[] => {
      const manifest = tags.includes(completeTag) || tags.includes(branchTag) ? manifestIn(tags) : undefined;
      return manifest === undefined
        ? []
        : [{ ...manifest, id, ...(tags.includes(keepTag) && { isKept: true }) }];
    }),
  );
}

/** Returns the snapshots that failed jobs have left. Skips those of other clusters, whose jobs may still be running. */
export function abandonedIn<T extends Pick<Snapshot, 'tags'>>(
  snapshots: readonly T[],
  writerId: string,
): T[] {
  const isOfOther = (tag: string): boolean => tag.startsWith(writerTag('')) && tag !== writerTag(writerId);
  return snapshots.filter(({ tags }) => tags.includes(incompleteTag) && !tags.some(isOfOther));
}

function manifestIn(tags: readonly string[]): Manifest | undefined {
  const encoded = tags.find((tag) => tag.startsWith(manifestPrefix))?.slice(manifestPrefix.length) ?? '';
  try {
    const manifest = JSON.parse(Buffer.from(encoded, 'base64url').toString()) as Manifest;
    const { kind, atMs, files, sizeBytes, diskBytes } = manifest;
    return backupKinds.includes(kind) && [atMs, files, sizeBytes, diskBytes].every(Number.isFinite)
      ? manifest
      : undefined;
  } catch {
    return undefined;
  }
}
