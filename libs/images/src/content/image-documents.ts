/**
 * Builds the documents of an exported image (image-spec 1.1). Attestations follow moby/buildkit
 * (docs/attestations/attestation-storage.md): a separate manifest, listed under the platform unknown/unknown. Pure.
 */
import type { ContentDescriptor } from './external-content.js';
import { digestOf } from './digest.js';
import { mediaTypes } from './manifest.js';
import type { Platform } from './platform.js';

/** A document and its descriptor. */
export interface ContentDocument {
  bytes: Buffer;
  described: ContentDescriptor;
}

export type Annotations = Readonly<Record<string, string>>;

const statementType = 'application/vnd.in-toto+json';
const unknownPlatform: Platform = { architecture: 'unknown', os: 'unknown' };

function documentOf(mediaType: string, content: object): ContentDocument {
  return textOf(mediaType, JSON.stringify(content));
}

function textOf(mediaType: string, text: string): ContentDocument {
  const bytes = Buffer.from(text);
  return { bytes, described: { mediaType, digest: digestOf(bytes), size: bytes.length } };
}

function given(annotations: Annotations): { annotations?: Annotations } {
  return Object.keys(annotations).length === 0 ? {} : { annotations };
}

const ociType = (mediaType: string): string => mediaType;

/** Pass `dockerTypeOf` as `typeOf` to get Docker's media types. */
export function imageManifestOf(
  config: Pick<ContentDescriptor, 'digest' | 'size'>,
  layers: readonly Pick<ContentDescriptor, 'mediaType' | 'digest' | 'size'>[],
  annotations: Annotations = {},
  typeOf = ociType,
): ContentDocument {
  const mediaType = typeOf(mediaTypes.ociManifest);
  return documentOf(mediaType, {
    schemaVersion: 2,
    mediaType,
    config: { mediaType: typeOf(mediaTypes.ociConfig), digest: config.digest, size: config.size },
    layers: layers.map(({ mediaType: type, digest, size }) => ({ mediaType: typeOf(type), digest, size })),
    ...given(annotations),
  });
}

/** A claim about an image (in-toto, "Statement"), without its subject. */
export interface Statement {
  predicateType: string;
  predicate: object;
}

export interface Subject {
  name: string;
  digest: { sha256: string };
}

export function statementText({ predicateType, predicate }: Statement, subject: readonly Subject[]): string {
  return JSON.stringify({ _type: 'https://in-toto.io/Statement/v0.1', predicateType, subject, predicate });
}

/** Returns the attestation manifest for an image, and the blobs that it refers to. `subjects` are the image's names. */
export function attestationManifestOf(
  image: ContentDescriptor,
  subjects: readonly string[],
  statements: readonly Statement[],
): { manifest: ContentDocument; blobs: ContentDocument[] } {
  const sha256 = image.digest.slice('sha256:'.length);
  const subject = subjects.map((name) => ({ name, digest: { sha256 } }));
  const blobs = statements.map((statement) => textOf(statementType, statementText(statement, subject)));
  const config = documentOf(mediaTypes.ociConfig, {
    ...unknownPlatform,
    config: {},
    rootfs: { type: 'layers', diff_ids: blobs.map(({ described }) => described.digest) },
  });
  const mediaType = mediaTypes.ociManifest;
  const layers = blobs.map(({ described }, i) => ({
    ...described,
    annotations: { 'in-toto.io/predicate-type': statements[i]?.predicateType },
  }));
  const manifest = documentOf(mediaType, { schemaVersion: 2, mediaType, config: config.described, layers });
  manifest.described = {
    ...manifest.described,
    platform: unknownPlatform,
    annotations: {
      'vnd.docker.reference.digest': image.digest,
      'vnd.docker.reference.type': 'attestation-manifest',
    },
  };
  return { manifest, blobs: [config, ...blobs] };
}

export function indexOf(
  manifests: readonly ContentDescriptor[],
  annotations: Annotations = {},
  typeOf = ociType,
): ContentDocument {
  const mediaType = typeOf(mediaTypes.ociIndex);
  return documentOf(mediaType, { schemaVersion: 2, mediaType, manifests, ...given(annotations) });
}
