/** Knows which built images the cluster's services need, and fetches those of which this node must have a copy. */
import type { ClusterImages, Image, ImageStore } from '#libs/images';
import type { Log } from '#libs/log';
import type { BuiltImage, BuiltImagesItem, NodeId } from '#libs/model';

export interface ImageKeeperOptions {
  nodeId: NodeId;
  images: Pick<ImageStore, 'find' | 'pull' | 'resolve'>;
  cluster: ClusterImages;
  /** False until the leader's first assignment has arrived. */
  isInformed(): boolean;
  log: Log;
}

const checkIntervalMs = 30_000;

const digestOf = (reference: string): string => reference.slice(reference.indexOf('@') + 1);

export class ImageKeeper {
  readonly #options: ImageKeeperOptions;
  readonly #stopped = new AbortController();
  /** By digest. */
  #wanted = new Map<string, BuiltImage>();
  #timer: NodeJS.Timeout | undefined;
  #isFetching = false;

  constructor(options: ImageKeeperOptions) {
    this.#options = options;
  }

  follow(items: ReadonlyMap<string, BuiltImagesItem>): void {
    this.#wanted = new Map(
      [...items.values()].flatMap(({ images }) => images).map((image) => [digestOf(image.reference), image]),
    );
    void this.#fetchMissing();
  }

  stop(): void {
    this.#stopped.abort();
    clearTimeout(this.#timer);
  }

  /** Until the leader has said what is needed, every image that is in no registry counts as needed. */
  isNeeded(image: Image): boolean {
    const { images, isInformed } = this.#options;
    if (!isInformed()) return image.repoDigests.some((name) => images.resolve(name)?.origin === 'local');
    return this.isListed(image);
  }

  /** True if the leader has named the image as one that `enxame deploy` built, and that the cluster keeps. */
  isListed({ manifestDigest, repoDigests }: Image): boolean {
    return [manifestDigest, ...repoDigests].some((name) => this.#wanted.has(digestOf(name)));
  }

  copiesWanted(reference: string): number {
    return this.#wanted.get(digestOf(reference))?.keepers.length ?? 0;
  }

  /** Never rejects. */
  async #fetchMissing(): Promise<void> {
    if (this.#isFetching) return;
    const { nodeId, images, cluster, log } = this.#options;
    const { signal } = this.#stopped;
    const wanted = this.#wanted;
    this.#isFetching = true;
    clearTimeout(this.#timer);
    for (const { reference, keepers } of wanted.values()) {
      try {
        if (signal.aborted || !keepers.includes(nodeId) || images.find(reference) !== undefined) continue;
        // Pull only if another node has the image. Otherwise the pull would go to a registry.
        const located = await cluster.locateImage(reference, { isHeld: false });
        if (located?.peers.length) await images.pull(reference, { cluster, forTask: true, signal });
      } catch (error) {
        if (!signal.aborted)
          log('warn', 'cannot fetch a spare copy of a built image; retrying', { image: reference, error });
      }
    }
    this.#isFetching = false;
    if (signal.aborted || this.#wanted.size === 0) return;
    this.#timer = setTimeout(
      () => void this.#fetchMissing(),
      wanted === this.#wanted ? checkIntervalMs : 0,
    ).unref();
  }
}
