import { expect } from 'chai';
import { spawnSync } from 'node:child_process';
import { Readable } from 'node:stream';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import { decompress } from './decompress.js';

describe('decompression', () => {
  const text = Buffer.from('the same words again and again, '.repeat(40_000));
  const program = (name: string): Buffer =>
    spawnSync(name, ['-c'], { input: text, maxBuffer: text.length }).stdout;
  const read = async (bytes: Buffer): Promise<Buffer> => {
    const chunks: Buffer[] = [];
    for await (const chunk of decompress(Readable.from([bytes.subarray(0, 3), bytes.subarray(3)]), 'it'))
      chunks.push(chunk);
    return Buffer.concat(chunks);
  };

  const forms: [name: string, bytes: () => Buffer][] = [
    ['nothing', () => text],
    ['gzip', () => gzipSync(text)],
    ['zstd', () => zstdCompressSync(text)],
    [
      'zstd in several frames',
      () => Buffer.concat([text.subarray(0, 99), text.subarray(99)].map((part) => zstdCompressSync(part))),
    ],
    ['xz', () => program('xz')],
    ['bzip2', () => program('bzip2')],
  ];
  for (const [name, bytes] of forms) {
    it(`undoes ${name}`, async () => expect((await read(bytes())).equals(text)).to.equal(true));
  }

  for (const [name, whole] of [
    ['xz', () => program('xz')],
    ['zstd', () => zstdCompressSync(text)],
  ] as const) {
    it(`reports truncated ${name} data`, async () => {
      const message = await read(whole().subarray(0, -5)).then(
        () => 'nothing',
        (error: Error) => error.message,
      );
      expect(message).to.equal(`it is damaged: not valid ${name} data`);
    });
  }

  it('can be abandoned partway', async () => {
    for await (const chunk of decompress(Readable.from([program('xz')]), 'it')) {
      expect(chunk.subarray(0, 8).toString()).to.equal('the same');
      break;
    }
  });
});
