/**
 * Packs a cluster's state directory into one small file. The nodes hold the same images, which a large compression
 * window deduplicates.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, createWriteStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { constants, createBrotliCompress, createBrotliDecompress } from 'node:zlib';

const windowBits = 24;
/** The logs of Enxame's own programs, which are excluded. Container logs are kept. */
const logs = ['supervisor.log', 'node-?/daemon.log', 'node-?/manager.log', 'node-?/launcher.log'];

export async function pack(folder: string, file: string): Promise<void> {
  const names = ['--numeric-owner', '--sort=name', '--anchored', ...logs.map((log) => `--exclude=./${log}`)];
  const tar = spawn('tar', ['-C', folder, ...names, '-cf', '-', '.'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(tar, 'exit');
  const params = { [constants.BROTLI_PARAM_LGWIN]: windowBits, [constants.BROTLI_PARAM_QUALITY]: 11 };
  await pipeline(tar.stdout, createBrotliCompress({ params }), createWriteStream(file));
  await expectSuccess(ended);
}

export async function unpack(file: string, folder: string): Promise<void> {
  // Without --ignore-zeros, tar may exit at the end-of-archive marker, before the padding after it has been written.
  const tar = spawn('tar', ['-C', folder, '--numeric-owner', '--ignore-zeros', '-xpf', '-'], {
    stdio: ['pipe', 'inherit', 'inherit'],
  });
  const ended = once(tar, 'exit');
  await pipeline(createReadStream(file), createBrotliDecompress(), tar.stdin);
  await expectSuccess(ended);
}

async function expectSuccess(ended: Promise<unknown[]>): Promise<void> {
  const [code] = await ended;
  if (code !== 0) throw new Error(`tar ended with ${String(code)}`);
}
