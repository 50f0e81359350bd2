import type { Digest } from '#libs/model';
import { expect } from 'chai';
import { attestationManifestOf, imageManifestOf, indexOf } from './image-documents.js';
import { dockerTypeOf, parseManifest } from './manifest.js';

describe("image documents with Docker's media types", () => {
  it("use only Docker's types, for registries that accept no others", () => {
    const digest = `sha256:${'1'.repeat(64)}` as Digest;
    const layers = ['tar', 'tar+gzip'].map((kind) => ({
      mediaType: `application/vnd.oci.image.layer.v1.${kind}`,
      digest,
      size: 7,
    }));
    const image = imageManifestOf({ digest, size: 3 }, layers, {}, dockerTypeOf);
    const index = indexOf([image.described], {}, dockerTypeOf);
    const said = [
      ...`${image.bytes}${index.bytes}`.matchAll(/"mediaType":"application\/vnd\.docker\.([^"]+)"/g),
    ];
    expect(said.map(([, type]) => type)).to.deep.equal([
      'distribution.manifest.v2+json',
      'container.image.v1+json',
      'image.rootfs.diff.tar',
      'image.rootfs.diff.tar.gzip',
      'distribution.manifest.list.v2+json',
      'distribution.manifest.v2+json',
    ]);
  });
});

describe('the documents of an image for several platforms', () => {
  it('refer to each other, and list attestations under the platform unknown/unknown', () => {
    const digest = (digit: string): Digest => `sha256:${digit.repeat(64)}` as Digest;
    const layer = { mediaType: 'application/vnd.oci.image.layer.v1.tar+gzip', digest: digest('1'), size: 7 };
    const image = imageManifestOf({ digest: digest('2'), size: 3 }, [layer], { a: 'b' });
    const claim = { predicateType: 'https://slsa.dev/provenance/v0.2', predicate: { builder: {} } };
    const { manifest, blobs } = attestationManifestOf(image.described, ['pkg:docker/a@1'], [claim]);
    const index = indexOf([
      { ...image.described, platform: { os: 'linux', architecture: 'arm64' } },
      manifest.described,
    ]);
    const read = parseManifest(index.bytes);
    expect(
      read.kind === 'index' && read.manifests.map(({ platform, annotations }) => [platform, annotations]),
    ).to.deep.equal([
      [{ os: 'linux', architecture: 'arm64' }, {}],
      [
        { os: 'unknown', architecture: 'unknown' },
        {
          'vnd.docker.reference.digest': image.described.digest,
          'vnd.docker.reference.type': 'attestation-manifest',
        },
      ],
    ]);
    const [config, statement] = blobs;
    expect(parseManifest(manifest.bytes)).to.deep.include({
      config: { ...config?.described, annotations: {} },
      layers: [
        { ...statement?.described, annotations: { 'in-toto.io/predicate-type': claim.predicateType } },
      ],
    });
    expect(JSON.parse(String(statement?.bytes))).to.deep.equal({
      _type: 'https://in-toto.io/Statement/v0.1',
      ...claim,
      subject: [{ name: 'pkg:docker/a@1', digest: { sha256: image.described.digest.slice(7) } }],
    });
  });
});
