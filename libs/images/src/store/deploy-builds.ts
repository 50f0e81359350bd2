/**
 * Tells the images that only `enxame deploy` has named from those that a user has named too. Pure.
 *
 * Every tag comes with a digest name in its repository, and that has the source `deploy`. The tag keeps the source `user`,
 * because it is sent to other nodes, which ignore a tag whose source they do not know.
 */
import type { ImageId } from '#libs/model';
import type { ImageRecord, NameRecord, Names } from './image-records.js';

export type NameEntry = [text: string, name: NameRecord];

export function namesOf(id: ImageId, names: Record<string, NameRecord>): NameEntry[] {
  return Object.entries(names).filter(([, { imageId }]) => imageId === id);
}

export function isDeployBuild(record: ImageRecord, digests: NameEntry[], tags: NameEntry[]): boolean {
  if (record.buildKey === undefined && record.fetchedForTask !== true) return false;
  if (digests.length === 0 || digests.some(([, { source }]) => source !== 'deploy')) return false;
  // Also look for a later tag by a user, because in formats 1 to 7 that does not change the digest's source.
  const lastMs = Math.max(...digests.map(([, { namedAtMs = 0 }]) => namedAtMs));
  return tags.every(([, { source, namedAtMs = 0 }]) => source !== 'user' || namedAtMs <= lastMs);
}

/** Records the digest name that comes with a new tag. Call it before adding the tag. */
export function addDigestName(
  { tags, digests }: Names,
  [text, name]: NameEntry,
  /** The image's record, if `enxame deploy` gives the tag. */
  built: ImageRecord | undefined,
): void {
  const earlier = namesOf(name.imageId, digests);
  const isDeploys =
    built !== undefined && (earlier.length === 0 || isDeployBuild(built, earlier, namesOf(built.id, tags)));
  if (isDeploys) {
    const namedAtMs = Math.max(name.namedAtMs ?? 0, digests[text]?.namedAtMs ?? 0);
    digests[text] = { ...name, source: 'deploy', namedAtMs };
  } else if (digests[text] === undefined || digests[text].source === 'deploy') digests[text] = name;
}
