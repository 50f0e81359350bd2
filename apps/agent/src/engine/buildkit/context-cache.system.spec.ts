import type { SourceTree } from '#libs/images';
import { expect } from 'chai';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { CacheFolders } from '../build/cache-folders.js';
import { ContextCache } from './context-cache.js';

type Kept = Parameters<ContextCache['keep']>[0];

describe('a client directory kept from the last build', () => {
  let folder: string;
  beforeEach(() => (folder = mkdtempSync(join(tmpdir(), 'enxame-kept-'))));
  afterEach(() => rmSync(folder, { recursive: true }));

  const take = (): Promise<ContextCache> =>
    ContextCache.take(new CacheFolders(folder), 'key', new AbortController().signal);
  const stat = (modTime: bigint) => ({ path: 'a', mode: 0o644, size: 3n, modTime });
  const entry = { type: 'file', offset: 2, sizeBytes: 3, contentHash: 'hash' };
  const treeWith = (keepContent: Kept['keepContent']): Kept => ({
    get: ((path) => (path === 'a' ? entry : undefined)) as SourceTree['get'],
    keepContent,
  });
  const written = treeWith(async (path) => {
    writeFileSync(path, '..one..');
    return true;
  });

  async function build(modTime: bigint, tree: Kept): Promise<string | undefined> {
    const kept = await take();
    const content = kept.contentOf(stat(modTime));
    const found = content && (await text(Readable.from(content)));
    expect(kept.isFaithful(tree)).to.equal(true);
    await kept.keep(tree);
    await kept.close();
    return found;
  }

  it('returns the content of unchanged files, and keeps only one copy', async () => {
    expect(await build(1n, written)).to.equal(undefined);
    expect(await build(1n, written)).to.equal('one');
    expect(await build(2n, written)).to.equal(undefined);
    expect(await build(2n, written)).to.equal('one');
    const names = readdirSync(folder, { recursive: true }).map(String);
    expect(names.filter((name) => name.includes('content-'))).to.have.lengthOf(1);
  });

  it('keeps the old content when the disk is full', async () => {
    await build(1n, written);
    const full = treeWith(async (path) => {
      writeFileSync(path, 'half');
      throw new Error('no space left on device');
    });
    expect(await build(2n, full)).to.equal(undefined);
    expect(await build(1n, written)).to.equal('one');
  });
});
