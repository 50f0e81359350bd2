import type { Digest } from '#libs/model';
import { expect } from 'chai';
import {
  cacheConfigOf,
  cacheConfigType,
  cacheDocumentOf,
  readCacheConfig,
  readCacheDocument,
  readInlineCache,
  withInlineCache,
  type CacheLayer,
} from './cache-document.js';

const digest = (digit: string): Digest => `sha256:${digit.repeat(64)}` as Digest;
const layerOf = (digit: string): CacheLayer => ({
  blob: {
    mediaType: 'application/vnd.oci.image.layer.v1.tar+gzip',
    digest: digest(digit),
    size: 5,
    annotations: {},
  },
  diffId: digest('d'),
});
const forms = [
  { imageManifest: false, ociTypes: true },
  { imageManifest: true, ociTypes: true },
  { imageManifest: false, ociTypes: false },
];

describe('an external build cache', () => {
  const [base, run, env, other] = [digest('1'), digest('2'), digest('3'), digest('4')];
  const steps = [
    { key: run, before: base, layers: [digest('a'), digest('b')], createdAtMs: 1000 },
    { key: env, before: run, layers: [digest('a'), digest('b')], createdAtMs: 2000 },
    { key: other, before: base, layers: [], createdAtMs: 3000 },
  ];

  it('has the form that BuildKit reads', () => {
    expect(JSON.parse(cacheConfigOf(steps).toString())).to.deep.equal({
      layers: [
        { blob: digest('a'), parent: -1 },
        { blob: digest('b'), parent: 0 },
      ],
      records: [
        { digest: base },
        {
          layers: [{ layer: 1, createdAt: '1970-01-01T00:00:01.000Z' }],
          digest: run,
          inputs: [[{ link: 0 }]],
        },
        {
          layers: [{ layer: 1, createdAt: '1970-01-01T00:00:02.000Z' }],
          digest: env,
          inputs: [[{ link: 1 }]],
        },
        { digest: other, inputs: [[{ link: 0 }]] },
      ],
    });
  });

  for (const form of forms)
    it(`round-trips its steps: ${JSON.stringify(form)}`, () => {
      const config = cacheConfigOf(steps);
      const layers = [layerOf('a'), layerOf('b')];
      const { bytes } = cacheDocumentOf({ digest: digest('c'), size: config.length }, layers, form);
      const document = readCacheDocument(bytes);
      expect(document?.config).to.deep.include({ mediaType: cacheConfigType, digest: digest('c') });
      const found = readCacheConfig(config, document!);
      expect([...found.keys()]).to.deep.equal([run, env, other]);
      const { layers: chain, createdAtMs } = found.get(env)!;
      expect([chain.map(({ blob }) => blob.digest), createdAtMs]).to.deep.equal([
        [digest('a'), digest('b')],
        2000,
      ]);
    });

  it('can be inlined in an image, even if its layers are recompressed', () => {
    const diffIds = [digest('a'), digest('b')];
    const config = Buffer.from(JSON.stringify({ rootfs: { type: 'layers', diff_ids: diffIds } }));
    const packed = ['8', '9'].map((digit) => layerOf(digit).blob);
    const found = readInlineCache(withInlineCache(config, steps), packed);
    expect(found.get(env)).to.deep.equal({
      before: run,
      layers: packed.map((blob, i) => ({ blob, diffId: diffIds[i] })),
      createdAtMs: 2000,
    });
    expect(readInlineCache(config, packed).size).to.equal(0);
  });

  it('is distinguished from an image, and its invalid records are skipped', () => {
    const image = { schemaVersion: 2, config: { mediaType: 'x', digest: digest('c'), size: 1 }, layers: [] };
    expect(readCacheDocument(Buffer.from(JSON.stringify(image)))).to.equal(undefined);
    const document = { config: layerOf('c').blob, layers: new Map([[digest('a'), layerOf('a')]]) };
    // A cycle, a missing layer and an index out of range. BuildKit omits numbers that are 0.
    const config = {
      layers: [{ blob: digest('a') }, { blob: digest('9'), parent: -1 }, { blob: digest('a'), parent: -1 }],
      records: [0, 1, 2, 7].map((layer) => ({ digest: digest(`${layer}`), layers: [{ layer }], inputs: [] })),
    };
    const found = readCacheConfig(Buffer.from(JSON.stringify(config)), document);
    expect([...found.keys()]).to.deep.equal([digest('2')]);
  });
});
