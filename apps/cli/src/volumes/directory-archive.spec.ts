import { tarEnd } from '#libs/images/build-context';
import { expect } from 'chai';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { directoryArchive, parseOwner } from './directory-archive.js';

describe('the archive of a directory', () => {
  it('gets no end marker if a file changes while the directory is read', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'enxame-directory-'));
    const read = async (): Promise<void> => {
      for await (const chunk of directoryArchive(directory, {})) {
        expect(chunk).to.not.equal(tarEnd);
        if (chunk.toString() === 'b') appendFileSync(join(directory, 'a'), 'more');
      }
    };
    for (const name of ['a', 'b']) appendFileSync(join(directory, name), name);
    const outcome = await read().then(String, String);
    rmSync(directory, { recursive: true });
    expect(outcome).to.contain('./a changed during the import');
  });

  it('accepts only numeric owners', () => {
    expect(['7', ' 0:12 ', 'postgres', '7:', '-1'].map(parseOwner)).to.deep.equal([
      { uid: 7, gid: 7 },
      { uid: 0, gid: 12 },
      undefined,
      undefined,
      undefined,
    ]);
  });
});
