/** Plans what `docker rmi` removes, by Docker's rules. Pure. */
import { EnxameError, type ImageId } from '#libs/model';
import type { Image, ImageUse } from '../contract.js';
import {
  canonicalString,
  familiarName,
  familiarString,
  parseReference,
  repositoryOf,
  tryReference,
  withDefaultTag,
} from '../reference/reference.js';

export interface RemovalPlan {
  id: ImageId;
  /** The canonical names to remove, each with the familiar form for the response. */
  untag: { canonical: string; familiar: string }[];
  /** True if the image is deleted along with its names. */
  deleteImage: boolean;
}

function conflict(message: string): EnxameError {
  return new EnxameError('conflict', `conflict: ${message}`);
}

function isId(text: string, image: Image): boolean {
  const digits = text.replace(/^sha256:/, '');
  return /^[a-f0-9]+$/.test(digits) && image.id.slice(7).startsWith(digits);
}

function named(familiar: string): { canonical: string; familiar: string } {
  return { canonical: canonicalString(parseReference(familiar)), familiar };
}

/** Throws `conflict` with Docker's message if the removal needs `force`, or is impossible even with it. */
export function planRemoval(
  text: string,
  image: Image,
  options: { force: boolean; use: ImageUse | undefined; hasChildren: boolean },
): RemovalPlan {
  const all = [...image.tags, ...image.repoDigests];
  const short = image.id.slice(7, 19);
  const plan = (untag: readonly string[], deleteImage: boolean): RemovalPlan => ({
    id: image.id,
    untag: untag.map(named),
    deleteImage,
  });
  // As everywhere else, a name takes precedence over an ID that looks the same.
  const byName = nameAmong(text, all);
  if (byName === undefined && isId(text, image)) {
    if (options.hasChildren) {
      throw conflict(`unable to delete ${short} (cannot be forced) - image has dependent child images`);
    }
    const { use } = options;
    if (use?.running === true) {
      throw conflict(
        `unable to delete ${short} (cannot be forced) - image is being used by running container ${use.container.slice(0, 12)}`,
      );
    }
    const repositories = new Set(all.map((name) => repositoryOf(parseReference(name))));
    if (!options.force && (image.tags.length > 1 || repositories.size > 1)) {
      throw conflict(
        `unable to delete ${short} (must be forced) - image is referenced in multiple repositories`,
      );
    }
    if (use !== undefined && !options.force) {
      throw conflict(
        `unable to delete ${short} (must be forced) - image is being used by stopped container ${use.container.slice(0, 12)}`,
      );
    }
    // A stopped container still needs the layers, so the image only loses its names now and is removed with the
    // container.
    return plan(all, use === undefined);
  }
  const name = byName ?? text;
  const repository = repositoryOf(parseReference(name));
  const othersTagged = image.tags.filter((tag) => tag !== name);
  // A repository's digests are removed with its last tag.
  const digests = othersTagged.some((tag) => repositoryOf(parseReference(tag)) === repository)
    ? []
    : image.repoDigests.filter((digest) => repositoryOf(parseReference(digest)) === repository);
  const untag = [...new Set([name, ...digests])];
  const left = all.filter((other) => !untag.includes(other));
  if (left.length > 0) return plan(untag, false);
  if (options.use !== undefined && !options.force) {
    throw conflict(
      `unable to remove repository reference "${text}" (must force) - container ${options.use.container.slice(0, 12)} is using its referenced image ${short}`,
    );
  }
  return plan(untag, options.use === undefined && !options.hasChildren);
}

function nameAmong(text: string, names: readonly string[]): string | undefined {
  const reference = tryReference(text);
  if (reference === undefined) return undefined;
  const { digest } = reference;
  const familiar =
    digest === undefined ? familiarString(withDefaultTag(reference)) : `${familiarName(reference)}@${digest}`;
  return names.find((name) => name === familiar);
}
