/** Removes images that were fetched for tasks and are no longer needed, when the disk is nearly full. */
import { statfs } from 'node:fs/promises';
import type { Image, ImageStore, ImageUse } from '#libs/images';
import type { Log } from '#libs/log';
import type { ImageId } from '#libs/model';
import type { ClusterAccess } from '../../node/cluster-access.js';

export interface ImageCleanupOptions {
  images: Pick<ImageStore, 'list' | 'find' | 'resolve' | 'childrenOf' | 'isBusy' | 'remove' | 'watch'>;
  inUse(id: ImageId): ImageUse | undefined;
  cluster: Pick<ClusterAccess, 'removableImages'>;
  /** Percent of the disk. */
  threshold: number;
  usedPercent(): Promise<number>;
  /** Old logs are removed before any image is. */
  trimLogs(): Promise<void>;
  /** Runs first, however full the disk is. */
  removeOldBuilds(disk: { isNearlyFull: boolean }): Promise<void>;
  log: Log;
}

export const defaultThreshold = 85;
/** Cleaning stops this far below the threshold, so that it does not start again with every pull. */
const marginPercent = 5;
const intervalMs = 60_000;
const afterChangeMs = 2_000;

/** As `df` shows it: the blocks reserved for root do not count as free. */
export async function usedPercentOf(directory: string): Promise<number> {
  const { blocks, bfree, bavail } = await statfs(directory);
  return (100 * (blocks - bfree)) / (blocks - bfree + bavail);
}

/** Returns how many bytes a cleanup should free, or 0 if disk usage is within the threshold. */
export async function bytesOverThreshold(directory: string, threshold: number): Promise<number> {
  const { blocks, bfree, bavail, bsize } = await statfs(directory);
  const used = blocks - bfree;
  const onePercent = (used + bavail) / 100;
  return used <= threshold * onePercent ? 0 : (used - (threshold - marginPercent) * onePercent) * bsize;
}

export class ImageCleanup {
  readonly #options: ImageCleanupOptions;
  #interval: NodeJS.Timeout | undefined;
  #soon: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;
  #isRunning = false;

  constructor(options: ImageCleanupOptions) {
    this.#options = options;
  }

  start(): void {
    this.#interval = setInterval(() => void this.run(), intervalMs).unref();
    this.#soon = setTimeout(() => void this.run(), afterChangeMs).unref();
    this.#unwatch = this.#options.images.watch(() => this.#soon?.refresh());
  }

  stop(): void {
    clearInterval(this.#interval);
    clearTimeout(this.#soon);
    this.#unwatch?.();
  }

  /** Cleans up unless a cleanup is already running. Logs errors instead of rejecting. */
  async run(): Promise<void> {
    if (this.#isRunning) return;
    this.#isRunning = true;
    await this.#clean().catch((error: unknown) =>
      this.#options.log('warn', 'cannot remove unused images', { error }),
    );
    this.#isRunning = false;
  }

  async #clean(): Promise<void> {
    const { images, inUse, cluster, threshold, usedPercent, log } = this.#options;
    if (threshold < 100)
      await this.#options.removeOldBuilds({ isNearlyFull: (await usedPercent()) > threshold });
    const fetched = images.list().filter(({ isFetchedForTask }) => isFetchedForTask);
    if (fetched.length === 0 || (await usedPercent()) <= threshold) return;
    await this.#options.trimLogs();
    if ((await usedPercent()) <= threshold) return;
    const unused = fetched.filter((image) => this.#isUnused(image));
    if (unused.length === 0) return;
    const removable = await cluster.removableImages(
      unused.map((image) => ({
        id: image.id,
        references: [...image.tags, ...image.repoDigests, image.manifestDigest],
        isInRegistry: image.repoDigests.some((name) => images.resolve(name)?.origin === 'registry'),
      })),
    );
    for (const { id, tags } of unused.sort((a, b) => a.createdAtMs - b.createdAtMs)) {
      if (!removable.includes(id)) continue;
      if ((await usedPercent()) <= threshold - marginPercent) return;
      // A user may have tagged or run it while the leader was being asked.
      if (!this.#isUnused(images.find(id))) continue;
      await images.remove(id, { force: true, keepParents: true, inUse });
      log('info', 'removed an unused image to free disk space', { image: id, tags });
    }
  }

  #isUnused(image: Image | undefined): boolean {
    const { images, inUse } = this.#options;
    return (
      image?.isFetchedForTask === true &&
      inUse(image.id) === undefined &&
      !images.isBusy(image.id) &&
      images.childrenOf(image.id).length === 0
    );
  }
}
