/** Decides which image each service runs, pinned by digest where that is known. */
import { settingsOf, type Placement } from '#libs/model';
import { imageNameOf } from '../convert/image.js';
import { imageLabel, type Build, type StackService } from '../convert/stack.js';
import type { LiveService } from './cluster.js';

export interface ResolvedImage {
  digest: string;
  platforms: Placement['Platforms'];
}

export interface Images {
  /** The results of registry lookups and finished builds, by image name. */
  resolved: ReadonlyMap<string, ResolvedImage>;
  /** A hash of everything that goes into each build. */
  fingerprints: ReadonlyMap<Build, string>;
  /** Build even if the sources are unchanged. */
  rebuilds: boolean;
  /** Built images, as `NAME@DIGEST`, that no node has any more. */
  lost?: ReadonlySet<string>;
  /** Images that an undo has pinned, as `NAME@DIGEST`, whose tag is not known to have moved. */
  unmoved?: ReadonlySet<string>;
}

export interface ImageChoice {
  image: string;
  platforms: Placement['Platforms'];
  /** The value of `enxame.build`. */
  label?: string;
  needsBuild?: true;
}

/**
 * Whether the live service runs the image that the file names, with any digest that was resolved from that name. A digest
 * that was asked for, as an undo does, says nothing about the tag.
 */
export function runsSameImage({ spec, build }: StackService, { Spec: live }: LiveService): boolean {
  const name = imageNameOf(spec);
  if (build === undefined && !name.includes('@') && live.Labels?.[imageLabel]?.includes('@')) return false;
  return `${imageNameOf(live)}@`.startsWith(`${name}@`);
}

/** Returns the live image as `NAME@DIGEST`, if it is the file's tag with a digest that an undo has added. */
export function pinnedImageOf(service: StackService, live: LiveService): string | undefined {
  const image = imageNameOf(live.Spec);
  return image.startsWith(`${imageNameOf(service.spec)}@`) && !runsSameImage(service, live)
    ? image
    : undefined;
}

export function chooseImage(
  service: StackService,
  live: LiveService | undefined,
  others: readonly LiveService[],
  images: Images,
): ImageChoice {
  const name = imageNameOf(service.spec);
  const fingerprint = service.build && images.fingerprints.get(service.build);
  const platformsOf = (each?: LiveService): Placement['Platforms'] =>
    each?.Spec.TaskTemplate.Placement?.Platforms;
  const pinned = ({ digest, platforms }: ResolvedImage): ImageChoice => ({
    image: name.includes('@') ? name : `${name}@${digest}`,
    platforms,
    ...(fingerprint && { label: `${fingerprint}@${digest}` }),
  });
  const resolved = images.resolved.get(name);
  if (resolved !== undefined) {
    const choice = pinned(resolved);
    // An undo adds a digest without platforms. Adding them now would replace the tasks with the very same image.
    const isRunning = live !== undefined && imageNameOf(live.Spec) === choice.image;
    return isRunning && !platformsOf(live)?.length ? { ...choice, platforms: undefined } : choice;
  }
  if (fingerprint === undefined) {
    // Without a lookup result, keep the running digest: a registry outage must not unpin and replace the tasks.
    if (live === undefined || !runsSameImage(service, live)) return { image: name, platforms: undefined };
    return { image: imageNameOf(live.Spec), platforms: platformsOf(live) };
  }
  for (const other of images.rebuilds ? [] : [live ?? [], others].flat()) {
    const { sourceHash: builtFrom, digest } = settingsOf(other.Spec).compose.build ?? {};
    if (images.lost?.has(`${name}@${digest}`)) continue;
    if (builtFrom === fingerprint && digest !== undefined && runsSameImage(service, other))
      return pinned({ digest, platforms: platformsOf(other) });
  }
  return { image: name, platforms: platformsOf(live), needsBuild: true };
}
