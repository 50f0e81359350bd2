/**
 * Keeps a backup's description in the tags of its restic snapshot. restic also stores a snapshot when files were unreadable or its input
 * ended early. So a snapshot is uploaded as `incomplete`, and becomes a backup only when the whole job has succeeded. Pure.
 */
import { backupKinds, type VolumeBackup } from '#libs/model';
import type { Snapshot } from '#libs/restic';

export type Manifest = Omit<VolumeBackup, 'id'>;

export const incompleteTag = 'incomplete';
const completeTag = 'complete';
const manifestPrefix = 'manifest=';

/** restic splits tags at commas, which base64url does not have. */
export function tagsOf(manifest: Manifest): string[] {
  return [completeTag, manifestPrefix + Buffer.from(JSON.stringify(manifest)).toString('base64url')];
}

/** Oldest first. Snapshots that others have put into the repository are neither listed nor removed. */
export function backupsIn(snapshots: readonly Pick<Snapshot, 'id' | 'tags'>[]): VolumeBackup[] {
  return snapshots
    .flatMap(({ id, tags }) => {
      const manifest = tags.includes(completeTag) ? manifestIn(tags) : undefined;
      return manifest === undefined ? [] : { ...manifest, id };
    })
    .sort((a, b) => a.atMs - b.atMs);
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
