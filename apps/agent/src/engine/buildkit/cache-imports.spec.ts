import { digestOf, mediaTypes } from '#libs/images';
import { expect } from 'chai';
import { CacheImports, type CacheParts } from './cache-imports.js';

describe('an imported cache', () => {
  it('is not read past the limit if its config is larger than its manifest states', async () => {
    const mebibyte = Buffer.alloc(1024 * 1024);
    const config = {
      mediaType: 'application/vnd.buildkit.cacheconfig.v0',
      digest: digestOf(mebibyte),
      size: 2,
    };
    const manifest = { schemaVersion: 2, mediaType: mediaTypes.ociManifest, config, layers: [] };
    let sent = 0;
    const source = {
      document: async () => Buffer.from(JSON.stringify(manifest)),
      async *blob() {
        for (; sent < 80; sent++) yield mebibyte;
      },
    };
    const parts = {
      session: { content: () => source },
      progress: { step: () => ({ during: (work: () => Promise<unknown>) => work() }) },
      signal: new AbortController().signal,
    } as unknown as CacheParts;
    await new CacheImports({ ...parts, platforms: [] }, [{ type: 'local', attrs: {} }]).images();
    expect(sent).to.equal(64);
  });
});
