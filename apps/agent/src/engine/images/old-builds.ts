/**
 * Removes the images that `enxame deploy` built, once no deployment in the history refers to them. Every deployment
 * from CI adds one, so they are removed even if the disk has room.
 */
import type { Image, ImageStore, ImageUse } from '#libs/images';
import type { Log } from '#libs/log';
import { previewImageLabel, type ImageId } from '#libs/model';
import type { ClusterAccess } from '../../node/cluster-access.js';

export interface OldBuildsOptions {
  images: Pick<
    ImageStore,
    'list' | 'find' | 'resolve' | 'childrenOf' | 'isBusy' | 'remove' | 'markDeployCopy'
  >;
  inUse(id: ImageId): ImageUse | undefined;
  cluster: Pick<ClusterAccess, 'oldBuilds' | 'builtImages'>;
  /** Called after a removal, which leaves the image's earlier steps to the build cache and its limit. */
  removed(): void;
  /** A monotonic clock. */
  nowMs(): number;
  log: Log;
}

/** How long an untagged build is kept. A job may be about to deploy it, although another job's build took its tag. */
export const oldBuildKeptMs = 5 * 60_000;
/** How long a tagged build is kept. Its deployment enters the history only after all its images are built. */
export const taggedBuildKeptMs = 60 * 60_000;

const repositoryOf = (tag: string): string => tag.slice(0, tag.lastIndexOf(':'));
const namedAtMs = ({ createdAtMs, lastTaggedAtMs }: Image): number => lastTaggedAtMs || createdAtMs;

export class OldBuilds {
  readonly #options: OldBuildsOptions;
  /**
   * By image: when the leader began to report it as an old build, and its names. The time restarts if the names change.
   */
  #old = new Map<string, { sinceMs: number; names: string }>();

  constructor(options: OldBuildsOptions) {
    this.#options = options;
  }

  async remove({ isNearlyFull }: { isNearlyFull: boolean }): Promise<void> {
    const { images, inUse, cluster, nowMs, log } = this.#options;
    await this.#markCopies();
    const all = images.list();
    const unused = all.filter((image) => this.#isUnusedBuild(image));
    const oldIds = unused.length === 0 ? [] : await cluster.oldBuilds(unused);
    const old = unused.filter(({ id }) => oldIds.includes(id));
    this.#old = new Map(
      old.map((image) => {
        const [known, names] = [this.#old.get(image.id), namesOf(image)];
        return [image.id, known?.names === names ? known : { sinceMs: nowMs(), names }];
      }),
    );
    for (const image of old) {
      const { id, tags } = image;
      const keptMs = tags.length === 0 ? oldBuildKeptMs : taggedBuildKeptMs;
      if (nowMs() - this.#old.get(id)!.sinceMs < keptMs) continue;
      const isOfPreview = image.config.Labels?.[previewImageLabel] !== undefined;
      if (!isNearlyFull && !isOfPreview && isLatestOfName(image, all)) continue;
      // The image may have been tagged, built again or run while the leader was being asked.
      const now = images.find(id);
      if (now === undefined || !this.#isUnusedBuild(now) || namesOf(now) !== namesOf(image)) continue;
      await images.remove(id, { force: true, keepParents: true, inUse });
      this.#options.removed();
      log('info', 'removed an image that was built for an earlier deployment', { image: id, tags });
    }
  }

  /**
   * Marks the builds that were fetched for tasks. Only the leader can identify them, and only while their service
   * exists.
   */
  async #markCopies(): Promise<void> {
    const { images, cluster } = this.#options;
    for (const image of images.list()) {
      if (!image.isFetchedForTask || image.isDeployBuild || !cluster.builtImages?.isListed(image)) continue;
      if (image.repoDigests.every((name) => images.resolve(name)?.origin === 'local'))
        await images.markDeployCopy(image.id);
    }
  }

  #isUnusedBuild({ id, isDeployBuild }: Image): boolean {
    const { images, inUse } = this.#options;
    return (
      isDeployBuild === true &&
      inUse(id) === undefined &&
      !images.isBusy(id) &&
      images.childrenOf(id).length === 0
    );
  }
}

/** The image's tags and the time of tagging. They change when a build returns the image from its cache again. */
const namesOf = ({ tags, lastTaggedAtMs }: Image): string => [lastTaggedAtMs, ...tags].join();

/** The latest image of a name stays while there is room, so that a removed stack can be deployed again without a build. */
function isLatestOfName(image: Image, all: readonly Image[]): boolean {
  const later = all.filter((other) => namedAtMs(other) > namedAtMs(image));
  const replaced = new Set(later.flatMap(({ tags }) => tags.map(repositoryOf)));
  return image.tags.some((tag) => !replaced.has(repositoryOf(tag)));
}
