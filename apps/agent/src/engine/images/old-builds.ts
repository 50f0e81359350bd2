/**
 * Removes the images that `enxame deploy` built for earlier deployments, once no history leads back to them. Every
 * deployment from CI adds one, so they are removed however empty the disk is.
 */
import type { Image, ImageStore, ImageUse } from '#libs/images';
import type { Log } from '#libs/log';
import type { ImageId } from '#libs/model';
import type { ClusterAccess } from '../../node/cluster-access.js';

export interface OldBuildsOptions {
  images: Pick<ImageStore, 'list' | 'find' | 'resolve' | 'childrenOf' | 'remove'>;
  inUse(id: ImageId): ImageUse | undefined;
  cluster: Pick<ClusterAccess, 'oldBuilds'>;
  /** A monotonic clock. */
  nowMs(): number;
  log: Log;
}

/** A job may still be about to deploy its image, although a second job's build has already taken the tag. */
export const oldBuildKeptMs = 5 * 60_000;

export class OldBuilds {
  readonly #options: OldBuildsOptions;
  /** Since when the leader has called each image an old build, in every answer. */
  #oldSinceMs = new Map<string, number>();

  constructor(options: OldBuildsOptions) {
    this.#options = options;
  }

  async remove(): Promise<void> {
    const { images, inUse, cluster, nowMs, log } = this.#options;
    const replaced = images.list().filter((image) => this.#isReplaced(image));
    const old = replaced.length === 0 ? [] : await cluster.oldBuilds(replaced);
    this.#oldSinceMs = new Map(old.map((id) => [id, this.#oldSinceMs.get(id) ?? nowMs()]));
    for (const [id, sinceMs] of this.#oldSinceMs) {
      // A user may have tagged or run it while the leader was being asked.
      if (nowMs() - sinceMs < oldBuildKeptMs || !this.#isReplaced(images.find(id))) continue;
      // The earlier steps are left to the build cache and its limit.
      await images.remove(id, { force: true, keepParents: true, inUse });
      log('info', 'removed an image that was built for an earlier deployment', { image: id });
    }
  }

  /**
   * True for an unused build that has lost its tag, or for a task's copy of a build. An image that a user loaded, pulled,
   * committed or pushed is never one.
   */
  #isReplaced(image: Image | undefined): boolean {
    const { images, inUse } = this.#options;
    return (
      image !== undefined &&
      image.tags.length === 0 &&
      image.repoDigests.length > 0 &&
      (image.isFetchedForTask === true || (image.parent !== undefined && !image.isCommitted)) &&
      image.repoDigests.every((name) => images.resolve(name)?.origin === 'local') &&
      inUse(image.id) === undefined &&
      images.childrenOf(image.id).length === 0
    );
  }
}
