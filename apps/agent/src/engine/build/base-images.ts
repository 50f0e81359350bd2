/** Resolves the images that FROM and `COPY --from` name, pulling them if necessary. */
import {
  copyLayer,
  fitsPlatform,
  hostPlatform,
  itemOf,
  parseReference,
  platformOf,
  platformText,
  type Image,
  type SourceTree,
} from '#libs/images';
import { EnxameError, imageRefusal } from '#libs/model';
import type { BuildClient, BuildContext } from './build-client.js';
import type { BuildParts } from './build-parts.js';
import type { BuildDependencies } from './dependencies.js';

type BaseImageParts = Pick<BuildParts, 'request' | 'client' | 'output' | 'signal' | 'work' | 'onImage'>;

export interface GivenContext {
  /** Undefined if the context has no files (`docker-image://scratch`). */
  image: Image | undefined;
}

export class BaseImages {
  readonly #deps: BuildDependencies;
  readonly #parts: BaseImageParts;
  readonly #pulled = new Map<string, Image>();
  readonly #contexts = new Map<string, ReturnType<BuildClient['namedContext']>>();
  readonly #named = new Map<string, Promise<GivenContext | undefined>>();

  constructor(deps: BuildDependencies, parts: BaseImageParts) {
    this.#deps = deps;
    this.#parts = parts;
  }

  /** Returns the client's named context with this name, if any. `platformWord` is the value of `FROM --platform`. */
  given(name: string, platformWord?: string): Promise<GivenContext | undefined> {
    const key = `${name} ${platformWord ?? ''}`;
    const asked = this.#named.get(key) ?? this.#askClient(name, platformWord);
    this.#named.set(key, asked);
    return asked;
  }

  #contextOf(name: string): ReturnType<BuildClient['namedContext']> {
    const asked = this.#contexts.get(name) ?? this.#parts.client.namedContext(name);
    this.#contexts.set(name, asked);
    return asked;
  }

  /** Returns the client's named context as files. Undefined if there is no such context, or if it is an image. */
  async givenFolder(name: string): Promise<BuildContext | undefined> {
    const context = await this.#contextOf(name);
    return context !== undefined && 'files' in context ? context.files : undefined;
  }

  async #askClient(name: string, platformWord: string | undefined): Promise<GivenContext | undefined> {
    const context = await this.#contextOf(name);
    if (context === undefined) return undefined;
    return {
      image:
        'image' in context
          ? await this.find(context.image, platformWord)
          : await this.#imageOf(name, await context.files.holding('')),
    };
  }

  /** Wraps the files in a single-layer image. The same files always produce the same image. */
  async #imageOf(name: string, files: SourceTree): Promise<Image | undefined> {
    const { work } = this.#parts;
    const tar = copyLayer(
      [itemOf(files, '', files.get(''))],
      { path: '', existing: [] },
      { intoFolder: true, nowSeconds: 0 },
    );
    const layer = await work.addLayer(tar, `the context ${name}`);
    const id = await work.addImage({ config: {}, layer, createdAtMs: 0, createdBy: `context ${name}` });
    return this.#deps.images.find(id);
  }

  /** Undefined for `scratch`. */
  async find(name: string, platformWord: string | undefined): Promise<Image | undefined> {
    if (name === 'scratch') return undefined;
    const { scope } = this.#parts.request.confinement ?? {};
    const refusal = scope && imageRefusal(name, scope);
    if (refusal !== undefined) throw new EnxameError('forbidden', `permission denied: ${refusal}`);
    const image = await this.#find(name, platformWord);
    this.#parts.onImage?.(name, image);
    return image;
  }

  async #find(name: string, platformWord: string | undefined): Promise<Image> {
    const { request, client, output, signal } = this.#parts;
    const { knowsSystems, basesFitTheNode } = request.rules;
    const asked = platformOf(platformWord ?? '', { ofAnySystem: knowsSystems }) ?? request.platform;
    const { os, architecture } = hostPlatform();
    const platform = asked ?? (basesFitTheNode ? { os, architecture } : undefined);
    const fits = (image: Image): boolean => platform === undefined || fitsPlatform(image, platform);
    const present = this.#deps.images.find(name, platform);
    if (present !== undefined && !request.pull && fits(present)) return present;
    const key = `${name} ${platform === undefined ? '' : platformText(platform)}`;
    const before = this.#pulled.get(key);
    if (before !== undefined) return before;
    const isForeign = platform !== undefined && !fitsPlatform(platform, hostPlatform());
    const other = present !== undefined && !fits(present) ? present : undefined;
    const auth = await client.credentials(parseReference(name).domain);
    const pulling = this.#deps.images.pull(name, {
      ...(auth === undefined ? {} : { auth }),
      cluster: this.#deps.cluster,
      platform: asked,
      forDeploy: request.forDeploy,
      // Leave the tag where it is, so that `docker run` of this name still runs the same image.
      keepsNames: basesFitTheNode && (isForeign || other !== undefined),
      progress: (line) => output.progress(line),
      signal,
    });
    const image = await pulling.catch((error: unknown) => {
      signal.throwIfAborted();
      // No image for this node's platform could be pulled, so use the local one for another platform.
      if (asked === undefined && other !== undefined) return other;
      throw error;
    });
    // If the image has only other variants of the architecture, the pull chose the closest, so the variant is not
    // compared.
    if (asked !== undefined && !fitsPlatform(image, { os: asked.os, architecture: asked.architecture })) {
      throw new EnxameError(
        'not-found',
        `image with reference ${name} was found but does not match the specified platform: wanted ${platformText(asked)}, actual: ${platformText(image)}`,
      );
    }
    this.#pulled.set(key, image);
    return image;
  }
}
