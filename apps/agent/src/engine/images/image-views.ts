/** Images as Docker's API shows them. */
import { rfc3339Nano, zeroTime } from '#libs/docker-api';
import type { Image, SearchResult } from '#libs/images';

export function presentSummary(image: Image, sharedBytes = -1): Record<string, unknown> {
  return {
    Containers: -1,
    Created: Math.floor(image.createdAtMs / 1000),
    Id: image.id,
    Labels: image.config.Labels ?? {},
    ParentId: image.parent ?? '',
    RepoDigests: image.repoDigests,
    RepoTags: image.tags,
    SharedSize: sharedBytes,
    Size: image.sizeBytes,
  };
}

/** Always included, because clients read these fields without checking that they exist. */
const settings = {
  Cmd: null,
  Entrypoint: null,
  Env: null,
  Labels: null,
  OnBuild: null,
  User: '',
  Volumes: null,
  WorkingDir: '',
};

export function presentImage(image: Image): Record<string, unknown> & { Config: object } {
  return {
    Id: image.id,
    RepoTags: image.tags,
    RepoDigests: image.repoDigests,
    Parent: image.parent ?? '',
    Comment: image.history.at(-1)?.comment ?? '',
    Created: image.createdAtMs === 0 ? zeroTime : rfc3339Nano(image.createdAtMs),
    DockerVersion: image.dockerVersion,
    Author: image.author,
    Config: { ...settings, ...image.config },
    Architecture: image.architecture,
    ...(image.variant === undefined ? {} : { Variant: image.variant }),
    Os: image.os,
    Size: image.sizeBytes,
    GraphDriver: { Data: null, Name: 'overlay2' },
    RootFS: { Type: 'layers', Layers: image.layers.map(({ diffId }) => diffId) },
    Metadata: { LastTagTime: image.lastTaggedAtMs === 0 ? zeroTime : rfc3339Nano(image.lastTaggedAtMs) },
  };
}

/**
 * Returns the newest step first. Steps that change no files have no layer. Each step of the classic builder has its own
 * image, which `find` returns if it still exists.
 */
export function presentHistory(
  image: Image,
  find: (id: string) => Image | undefined,
): Record<string, unknown>[] {
  const sizes = image.layers.map(({ sizeBytes }) => sizeBytes);
  const steps = image.history.map((step) => {
    const createdMs = Date.parse(step.created ?? '');
    return {
      Id: '<missing>',
      Created: Number.isNaN(createdMs) ? 0 : Math.floor(createdMs / 1000),
      CreatedBy: step.created_by ?? '',
      Tags: null as string[] | null,
      Size: step.empty_layer === true ? 0 : (sizes.shift() ?? 0),
      Comment: step.comment ?? '',
    };
  });
  for (let each: Image | undefined = image; each !== undefined; ) {
    const step: (typeof steps)[number] | undefined = steps[each.history.length - 1];
    if (step === undefined) break;
    step.Id = each.id;
    step.Tags = each === image || each.tags.length > 0 ? [...each.tags] : null;
    const isClassic: boolean = !step.Comment.startsWith('buildkit.');
    each = each.parent !== undefined && isClassic ? find(each.parent) : undefined;
  }
  return steps.toReversed();
}

export function presentSearchResult(result: SearchResult): Record<string, unknown> {
  return {
    star_count: result.starCount,
    is_official: result.isOfficial,
    name: result.name,
    is_automated: false,
    description: result.description,
  };
}

/** Size of the images' layers, with shared layers counted once. */
export function bytesOfLayers(images: readonly Image[]): number {
  const layers = new Map(
    images.flatMap((image) => image.layers.map((layer) => [layer.diffId, layer.sizeBytes] as const)),
  );
  return [...layers.values()].reduce((sum, size) => sum + size, 0);
}

/** Returns, for each image, the size of the layers that it shares with other images. */
export function sharedSizes(images: readonly Image[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { layers } of images) {
    for (const { diffId } of layers) counts.set(diffId, (counts.get(diffId) ?? 0) + 1);
  }
  return new Map(
    images.map(({ id, layers }) => [
      id,
      layers
        .filter(({ diffId }) => (counts.get(diffId) ?? 0) > 1)
        .reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    ]),
  );
}
