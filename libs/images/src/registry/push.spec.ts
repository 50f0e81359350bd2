import { expect } from 'chai';
import { digestOf } from '../content/digest.js';
import { blobsAndManifests } from './push.js';

describe('pushing an index', () => {
  it("treats manifests with Docker's media type as manifests, like OCI ones", () => {
    const [oci, docker, config, layer] = [
      'application/vnd.oci.image.manifest.v1+json',
      'application/vnd.docker.distribution.manifest.v2+json',
      'application/vnd.docker.container.image.v1+json',
      'application/vnd.oci.image.layer.v1.tar+gzip',
    ].map((mediaType) => ({ mediaType, digest: digestOf(Buffer.from(mediaType)) }));
    expect(blobsAndManifests([config!, docker!, layer!, oci!])).to.deep.equal({
      blobs: [config, layer],
      manifests: [docker, oci],
    });
  });
});
