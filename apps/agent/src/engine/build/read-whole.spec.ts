import { expect } from 'chai';
import { Readable } from 'node:stream';
import { readWhole } from './read-whole.js';

describe('reading a whole file', () => {
  const file = { name: 'f', bytesMax: 1024 * 1024 };
  const full = Buffer.alloc(file.bytesMax);
  const unopened = (): never => expect.fail('the file was opened');

  it('accepts a file that is exactly at the limit', async () => {
    const bytes = await readWhole({ ...file, sizeBytes: full.length }, () => Readable.from([full]));
    expect(bytes.length).to.equal(full.length);
  });

  it('refuses a larger file or a pipe without opening it', async () => {
    expect(await readWhole({ ...file, sizeBytes: full.length + 1 }, unopened).catch(String)).to.include(
      'f is larger than the limit of 1 MiB',
    );
    expect(await readWhole({ ...file, type: 'fifo' }, unopened).catch(String)).to.include(
      'f is not a regular file',
    );
  });
});
