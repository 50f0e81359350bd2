/**
 * A build's result in the form that registries and archives use: layers, manifests, and an index if there are several
 * manifests.
 */
import {
  attestationManifestOf,
  compressionOf,
  dockerTypeOf,
  fitsPlatform,
  hostPlatform,
  imageManifestOf,
  indexOf,
  platformText,
  type ContentDescriptor,
  type ContentDocument,
  type ImageWork,
  type Platform,
  type Statement,
} from '#libs/images';
import type { Digest, ImageId } from '#libs/model';
import { isOn } from './frontend-options.js';
import { packageUrl } from './provenance.js';

export interface BuiltImage {
  image: ImageId;
  /** The platform that the image was built for. */
  platform: Platform;
  /**
   * The provenance attestation. With `inlineOnly` it was not explicitly requested, and is attached only to image
   * outputs.
   */
  provenance?: { statement: Statement; inlineOnly: boolean };
}

export interface BuildResult {
  images: readonly BuiltImage[];
  /** True for a multi-platform build, even if it lists only one platform. */
  isIndex: boolean;
}

export interface ImageContent {
  root: ContentDocument;
  /** Manifests below the root. */
  manifests: ContentDocument[];
  /** Layers, configs and attestations. */
  blobs: ContentDescriptor[];
  /** The image that this node stores. See `ownImage`. */
  own: { image: ImageId; manifest: ContentDescriptor; layers: ContentDescriptor[] };
}

/** Returns the image for this node's platform, or else the first image. */
export function ownImage({ images }: BuildResult): BuiltImage {
  const host = hostPlatform();
  return images.find(({ platform }) => fitsPlatform(platform, host)) ?? (images[0] as BuiltImage);
}

/** Whether the result is more than one image's manifest. */
export function needsIndex({ images, isIndex }: BuildResult, withProvenance: boolean): boolean {
  return isIndex || (withProvenance && images.some(({ provenance }) => provenance !== undefined));
}

export async function contentOf(
  work: ImageWork,
  result: BuildResult,
  options: { attrs: Exporter['attrs']; names: readonly string[]; withProvenance: boolean },
): Promise<ImageContent> {
  const { attrs, names, withProvenance } = options;
  const compression = compressionOf(attrs);
  const hasClaims = withProvenance && result.images.some(({ provenance }) => provenance !== undefined);
  // Docker's media types do not support attestations, annotations or zstd.
  const isDocker =
    wantsDockerTypes(attrs) && !hasClaims && !hasAnnotations(attrs) && compression.type !== 'zstd';
  const typeOf = isDocker ? dockerTypeOf : undefined;
  const annotations = annotationsIn(attrs);
  const manifests: ContentDocument[] = [];
  const attestations: ContentDocument[] = [];
  const blobs = new Map<Digest, ContentDescriptor>();
  const add = (blob: ContentDescriptor): void => void blobs.set(blob.digest, blob);
  const built = ownImage(result);
  let own: ImageContent['own'] | undefined;
  for (const each of result.images) {
    const { image, platform, provenance } = each;
    const layers: ContentDescriptor[] = [];
    for (let index = 0; ; index++) {
      const layer = work.layerOf(image, index);
      if (layer === undefined) break;
      const { digest, sizeBytes: size, mediaType } = layer;
      layers.push(await work.packedLayer({ digest, size, mediaType }, compression));
    }
    const digest = image as string as Digest;
    const config = {
      mediaType: 'application/vnd.oci.image.config.v1+json',
      digest,
      size: work.sizeOf(digest),
    };
    for (const blob of [config, ...layers]) add(blob);
    const text = platformText(platform);
    const manifest = imageManifestOf(config, layers, annotations('manifest', text), typeOf);
    const about = annotations('manifest-descriptor', text);
    manifest.described = {
      ...manifest.described,
      ...(Object.keys(about).length === 0 ? {} : { annotations: about }),
      platform,
    };
    manifests.push(manifest);
    if (each === built) own = { image, manifest: manifest.described, layers };
    if (!withProvenance || provenance === undefined) continue;
    const subjects = (names.length === 0 ? ['_'] : names).map((name) =>
      name === '_' ? name : packageUrl(name, platform),
    );
    const attestation = attestationManifestOf(manifest.described, subjects, [provenance.statement]);
    for (const { bytes, described } of attestation.blobs) {
      await work.putBlob(bytes);
      add(described);
    }
    attestations.push(attestation.manifest);
  }
  const all = [...manifests, ...attestations];
  const [only] = all as [ContentDocument];
  const isOne = !needsIndex(result, withProvenance);
  const root = isOne
    ? only
    : indexOf(
        all.map(({ described }) => described),
        annotations('index'),
        typeOf,
      );
  for (const { bytes } of [...all, root]) await work.putBlob(bytes);
  return {
    root,
    manifests: isOne ? [] : all,
    blobs: [...blobs.values()],
    own: own as ImageContent['own'],
  };
}

/**
 * Parses `annotation.KEY`, `annotation-index.KEY` and `annotation-manifest[linux/arm64].KEY`. Returns a lookup by
 * target and platform.
 */
function annotationsIn(attrs: Exporter['attrs']): (of: string, platform?: string) => Record<string, string> {
  const found = Object.entries(attrs).flatMap(([name, value]) => {
    const match = /^annotation(?:-([a-z-]+))?(?:\[([^\]]*)\])?\.(.+)$/.exec(name);
    return match === null
      ? []
      : [{ of: match[1] ?? 'manifest', platform: match[2], key: match[3] ?? '', value }];
  });
  return (of, platform) =>
    Object.fromEntries(
      found
        .filter((each) => each.of === of && [undefined, '', platform].includes(each.platform))
        .map(({ key, value }) => [key, value]),
    );
}

/** Returns true for `oci-mediatypes=false`. */
export function wantsDockerTypes(attrs: Exporter['attrs']): boolean {
  return attrs['oci-mediatypes'] !== undefined && !isOn(attrs['oci-mediatypes']);
}

export function hasAnnotations(attrs: Exporter['attrs']): boolean {
  return Object.keys(attrs).some((name) => name.startsWith('annotation'));
}

export interface Exporter {
  type: string;
  attrs: Readonly<Record<string, string>>;
}
