/** `--cache-from`: finds an image whose history matches the build so far and continues with the build's next step. */
import type { Image, ImageStore, ImageWork, StoredLayer } from '#libs/images';
import type { Digest, ImageId } from '#libs/model';

/** A build step as it is recorded in an image's history. */
export interface WantedStep {
  createdBy: string;
  /** The `enxame_step` field, which identifies a step whose history text differs from `createdBy`. */
  mark?: string;
  comment: string;
}

export interface SourceStep {
  layer: StoredLayer | undefined;
  createdAtMs: number;
  /** The key of the preceding step in the cache. */
  before?: Digest;
}

export function findInSources(
  images: Pick<ImageStore, 'find'>,
  work: Pick<ImageWork, 'hold' | 'layerOf'>,
  sources: readonly string[],
  parent: ImageId | undefined,
  wanted: WantedStep,
): SourceStep | undefined {
  const base = parent === undefined ? undefined : images.find(parent);
  if (parent !== undefined && base === undefined) return undefined;
  for (const source of sources) {
    const image = images.find(source);
    const step = image && nextStep(image, base, wanted);
    if (image === undefined || step === undefined) continue;
    work.hold(image.id);
    const layer = step.isEmpty ? undefined : work.layerOf(image.id, base?.layers.length ?? 0);
    if (!step.isEmpty && layer === undefined) continue;
    return { layer, createdAtMs: step.createdAtMs };
  }
  return undefined;
}

function nextStep(
  image: Image,
  base: Image | undefined,
  { createdBy, mark, comment }: WantedStep,
): { isEmpty: boolean; createdAtMs: number } | undefined {
  const past = base?.history ?? [];
  const next = image.history[past.length];
  if (next === undefined || (next.comment ?? '') !== comment) return undefined;
  if (next.enxame_step === undefined ? next.created_by !== createdBy : next.enxame_step !== mark)
    return undefined;
  const isSame =
    past.every(
      (step, i) =>
        step.created_by === image.history[i]?.created_by &&
        step.enxame_step === image.history[i]?.enxame_step,
    ) && (base?.layers ?? []).every((layer, i) => layer.diffId === image.layers[i]?.diffId);
  if (!isSame) return undefined;
  const createdAtMs = Date.parse(next.created ?? '');
  return { isEmpty: next.empty_layer === true, createdAtMs: Number.isNaN(createdAtMs) ? 0 : createdAtMs };
}

/** Returns whether `image` is `base` or was built on it. */
export function isMadeOf(
  images: Pick<ImageStore, 'find'>,
  image: ImageId | undefined,
  base: ImageId,
): boolean {
  for (let id = image; id !== undefined; id = images.find(id)?.parent) if (id === base) return true;
  return false;
}
