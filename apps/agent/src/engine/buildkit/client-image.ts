/** `--build-context NAME=oci-layout://FOLDER`: an image in a client directory. */
import {
  choosePlatform,
  parseImageConfig,
  parseManifest,
  platformText,
  type ContentSource,
  type ImageWork,
  type Manifest,
  type Platform,
} from '#libs/images';
import { EnxameError, invalidArgument, type Digest, type ImageId } from '#libs/model';

/** Parses `oci-layout://STORE:TAG@DIGEST` into the client's content store and the image's digest. */
export function clientImageAt(place: string): { store: string; digest: Digest } | undefined {
  const [, store, digest] =
    /^oci-layout:(?:\/\/)?([^:@]+)(?::[^@]*)?@(sha256:[0-9a-f]{64})$/.exec(place) ?? [];
  return store === undefined ? undefined : { store: `oci:${store}`, digest: digest as Digest };
}

/** Imports the image for the platform, fetching only the layers that this node lacks. */
export async function takeClientImage(
  work: ImageWork,
  source: Pick<ContentSource, 'blob' | 'document'>,
  { digest, platform }: { digest: Digest; platform: Platform },
): Promise<ImageId> {
  const manifest = await manifestOf(source, digest, platform);
  const { config, diffIds, history, createdAtMs, architecture, os, variant } = parseImageConfig(
    await source.document(manifest.config.digest),
  );
  const steps = history.filter(({ empty_layer: isEmpty }) => isEmpty !== true);
  let parent: ImageId | undefined;
  for (const [place, blob] of manifest.layers.entries()) {
    const diffId = diffIds[place];
    if (diffId === undefined)
      throw invalidArgument(`the manifest of image ${digest} lists more layers than the image's config`);
    parent = await work.addImage({
      ...(parent === undefined ? {} : { parent }),
      config,
      layer: await work.takeLayer(blob, diffId, () => source.blob(blob.digest)),
      createdAtMs,
      createdBy: steps[place]?.created_by ?? '',
      // No step looks this key up. It only makes the image part of the build cache.
      buildKey: `client ${diffId}`,
      architecture,
      os,
      ...(variant === undefined ? {} : { variant }),
    });
  }
  return parent ?? work.addImage({ config, createdAtMs, createdBy: '' });
}

async function manifestOf(
  source: Pick<ContentSource, 'document'>,
  digest: Digest,
  platform: Platform,
): Promise<Manifest> {
  const document = parseManifest(await source.document(digest));
  if (document.kind === 'manifest') return document;
  const chosen = choosePlatform(document.manifests, platform);
  if (chosen === undefined)
    throw new EnxameError('not-found', `image index ${digest} has no image for ${platformText(platform)}`);
  return manifestOf(source, chosen.digest, platform);
}
