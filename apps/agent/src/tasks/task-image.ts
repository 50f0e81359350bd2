/** Finds the digest behind a task's tag, so that an undo can return to that image after the tag has moved. */
import type { ImageStore } from '#libs/images';
import { parseReference, repositoryOf } from '#libs/images/reference';
import type { TaskImage } from '#libs/model';

export function unpinnedImageOf(
  images: Pick<ImageStore, 'find'>,
  { id, reference }: { id: string; reference: string },
): TaskImage | undefined {
  // A digest or an image's ID never moves, and an ID is not a valid name.
  if (/(^|@)sha\d+:|^[0-9a-f]{64}$/.test(reference)) return undefined;
  const repository = (text: string): string => repositoryOf(parseReference(text));
  const pinned = images.find(id)?.repoDigests.find((each) => repository(each) === repository(reference));
  return pinned === undefined ? undefined : { id, digest: pinned.slice(pinned.indexOf('@') + 1) };
}
