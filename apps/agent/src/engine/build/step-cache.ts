/** Looks for a step's result on this node, in the imported caches, and in the `--cache-from` images. */
import { digestOf } from '#libs/images';
import type { Digest, ImageId } from '#libs/model';
import type { BaseImages } from './base-images.js';
import { findInSources, isMadeOf, type SourceStep, type WantedStep } from './cache-sources.js';
import type { BuildDependencies } from './dependencies.js';
import type { BuildParts, GivenCaches } from './build-parts.js';

/** Computes the key of a stage's start (from its image ID), or of a step (from the previous key and the step). */
export function stepKey(...parts: readonly string[]): Digest {
  return digestOf(parts.join('\n'));
}

type StepCacheParts = Pick<BuildParts, 'request' | 'work' | 'caches'>;

export class StepCache {
  readonly #deps: BuildDependencies;
  readonly #parts: StepCacheParts;
  readonly #bases: BaseImages;
  #pulled: Promise<readonly string[]> | undefined;

  constructor(deps: BuildDependencies, parts: StepCacheParts, bases: BaseImages) {
    this.#deps = deps;
    this.#parts = parts;
    this.#bases = bases;
  }

  /**
   * Returns the step's image if it is on this node. With the classic builder's `--cache-from`, the image must be part
   * of one of those images.
   */
  present(parent: ImageId | undefined, buildKey: string): ImageId | undefined {
    const { images } = this.#deps;
    const { request, work } = this.#parts;
    const found = work.findBuilt(parent, buildKey);
    const image = found && images.find(found)?.id;
    if (image === undefined || request.cacheFrom.length === 0 || !request.rules.cacheFromAlone) return image;
    const isIn = (source: string): boolean => isMadeOf(images, images.find(source)?.id, image);
    return request.cacheFrom.some(isIn) ? image : undefined;
  }

  async elsewhere(
    parent: ImageId | undefined,
    key: Digest,
    wanted: WantedStep,
  ): Promise<SourceStep | undefined> {
    const given = await this.given(parent, key);
    return given ?? findInSources(this.#deps.images, this.#parts.work, await this.#sources(), parent, wanted);
  }

  /** Looks the step up in the imported caches. */
  async given(parent: ImageId | undefined, key: Digest): Promise<SourceStep | undefined> {
    const layers = parent === undefined ? 0 : (this.#deps.images.find(parent)?.layers.length ?? 0);
    return this.#parts.caches?.find(key, layers);
  }

  /**
   * Returns the images to use as a cache, and pulls them on the first call. The classic builder uses only local ones. A
   * failed pull only makes that cache unavailable.
   */
  #sources(): Promise<readonly string[]> {
    const { caches, request } = this.#parts;
    if (request.rules.cacheFromAlone) return Promise.resolve(request.cacheFrom);
    this.#pulled ??= this.#pull(caches);
    return this.#pulled;
  }

  async #pull(caches: GivenCaches | undefined): Promise<readonly string[]> {
    const pulls = ((await caches?.images()) ?? []).map((name) =>
      this.#bases.find(name, undefined).then(
        (image) => (image === undefined ? [] : [image.id]),
        () => [],
      ),
    );
    return (await Promise.all(pulls)).flat();
  }
}
