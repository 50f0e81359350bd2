/** Runs the C program that unpacks layers, because Node lacks mknod, extended attributes and openat2. */
import { EnxameError, type Digest } from '#libs/model';
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate as othersHaveTheirTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { errnoOf } from '../content/disk.js';
import type { CopyTarget } from '../build/copy.js';

const exitBadArchive = 1;
const exitNoSpace = 3;
const messageBytesMax = 4096;
const chunksAtOnceMax = 200;

/** Searches upwards for the project root, because source files and compiled files are at different depths. */
export function defaultUnpackProgram(): string {
  let folder = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(folder, 'package.json')) && folder !== dirname(folder)) folder = dirname(folder);
  return join(folder, 'libs', 'images', 'native', 'build', 'enxame-unpack');
}

interface Run {
  exitCode: number | null;
  signal: NodeJS.Signals | null;
  message: string;
}

/**
 * The program's input: a stream, or a file that the program reads itself. If the file is still being written, `growth`
 * reports its progress.
 */
export type ProgramInput = AsyncIterable<Buffer> | { descriptor: number; growth?: AsyncIterable<Buffer> };

/** The program's descriptors 0, 1, ..., and the stream for its stdin. */
function wiringOf(given: ProgramInput | undefined): { stdio: StdioOptions; input?: AsyncIterable<Buffer> } {
  if (given === undefined) return { stdio: ['ignore', 'pipe', 'pipe'] };
  if (!('descriptor' in given)) return { stdio: ['pipe', 'pipe', 'pipe'], input: given };
  const { descriptor, growth } = given;
  if (growth === undefined) return { stdio: [descriptor, 'pipe', 'pipe'] };
  return { stdio: ['pipe', 'pipe', 'pipe', descriptor], input: growth };
}

/** Resolves when the program has exited, with the start of its error output. */
function endOf(child: ChildProcess): Promise<Run> {
  let message = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    if (message.length < messageBytesMax) message += text;
  });
  return new Promise((fulfil, reject) => {
    child.once('error', (cause) =>
      reject(new EnxameError('internal', `cannot run ${child.spawnfile}`, { cause })),
    );
    child.once('close', (exitCode, signal) => fulfil({ exitCode, signal, message: message.trim() }));
  });
}

/** Returns the program's output. If it fails, throws its message after `what`. */
async function run(program: string, argv: string[], what: string, given?: ProgramInput): Promise<string> {
  const { stdio, input } = wiringOf(given);
  const child = spawn(program, argv, { stdio, env: {} });
  let output = '';
  child.stdout?.setEncoding('utf8').on('data', (text: string) => (output += text));
  const ended = endOf(child);
  try {
    if (input !== undefined && child.stdin !== null) await feed(child.stdin, input, ended);
  } catch (error) {
    child.kill('SIGKILL');
    await ended.catch(() => undefined);
    throw error;
  }
  const result = await ended;
  if (result.exitCode !== 0) throw failure(what, result);
  return output;
}

/** Writes all of `input`, but stops if the program exits, in which case its error message explains why. */
async function feed(
  stdin: NodeJS.WritableStream,
  input: AsyncIterable<Buffer>,
  ended: Promise<Run>,
): Promise<void> {
  let gone = false;
  let wake: (() => void) | undefined;
  const isGone = (): void => {
    gone = true;
    wake?.();
  };
  ended.then(isGone, isGone);
  stdin.on('error', (error) => {
    if (errnoOf(error) === 'EPIPE' || errnoOf(error) === 'ECONNRESET') isGone();
  });
  stdin.on('drain', () => wake?.());
  let chunks = 0;
  for await (const chunk of input) {
    if (gone) return;
    // Yield to the event loop, which would starve if the program keeps up with thousands of small files.
    if (++chunks % chunksAtOnceMax === 0) await othersHaveTheirTurn();
    if (!stdin.write(chunk)) {
      await new Promise<void>((fulfil) => {
        wake = fulfil;
        if (gone) fulfil();
      });
    }
  }
  stdin.end();
}

export function failure(what: string, { exitCode, signal, message }: Run): EnxameError {
  const words = message === '' ? `exited with ${signal ?? `code ${exitCode}`}` : message;
  const code =
    exitCode === exitBadArchive
      ? 'invalid-argument'
      : exitCode === exitNoSpace
        ? 'resource-exhausted'
        : 'internal';
  const fault = message.includes('exceeds the size limit') ? ({ kind: 'too-large' } as const) : undefined;
  return new EnxameError(code, `${what}: ${words}`, { fault });
}

/**
 * Unpacks a tar, compressed or not, of at most `bytesMax` uncompressed bytes into `folder`/fs. Returns the total size
 * of its files and the digest of the uncompressed tar. Rejects with the program's message, and the caller must then
 * discard the directory.
 */
export async function writeLayer(
  program: string,
  folder: string,
  input: ProgramInput,
  options: { what: string; bytesMax: number },
): Promise<{ sizeBytes: number; diffId: Digest }> {
  const isGrowing = 'descriptor' in input && input.growth !== undefined;
  const argv = [isGrowing ? 'growing' : 'layer', folder, String(options.bytesMax)];
  const output = await run(program, argv, `cannot unpack ${options.what}`, input);
  const [, sizeBytes, hex] = output.trim().split(' ');
  return { sizeBytes: Number(sizeBytes), diffId: `sha256:${hex}` as Digest };
}

/** Like `writeLayer`, for the files of a volume. Returns whether the archive gave the top directory an owner and a mode. */
export async function writeVolume(
  folder: string,
  input: AsyncIterable<Buffer>,
  bytesMax: number,
): Promise<boolean> {
  const output = await run(
    defaultUnpackProgram(),
    ['volume', folder, String(bytesMax)],
    'cannot unpack the archive',
    input,
  );
  return output !== '';
}

/** Flushes the directory's whole file system to disk. */
export async function syncFileSystem(program: string, folder: string): Promise<void> {
  await run(program, ['sync', folder], `cannot write ${folder} to the disk`);
}

/** Removes a directory recursively. Does nothing if it is missing. */
export async function removeTree(program: string, folder: string): Promise<void> {
  await run(program, ['remove', folder], `cannot remove ${folder}`);
}

/** Removes what a killed view has left mounted at `folder`, if anything. */
export async function unmountView(folder: string): Promise<void> {
  await run(defaultUnpackProgram(), ['unmount', folder], `cannot unmount ${folder}`);
}

/** Streams the program's stdout. If the program fails, throws its message at the end. */
async function* outputOf(program: string, argv: readonly string[], what: string): AsyncGenerator<Buffer> {
  const child = spawn(program, argv, { stdio: ['ignore', 'pipe', 'pipe'], env: {} });
  const ended = endOf(child);
  // Prevents an unhandled rejection if the caller stops reading before `ended` is awaited below.
  ended.catch(() => undefined);
  try {
    yield* child.stdout as AsyncIterable<Buffer>;
    const result = await ended;
    if (result.exitCode !== 0) throw failure(what, result);
  } finally {
    child.kill('SIGKILL');
  }
}

/** Packs an overlay's upper directory as a layer, skipping those mount points in `places` that are empty. */
export function packLayer(
  program: string,
  upperDir: string,
  places: readonly string[] = [],
): AsyncGenerator<Buffer> {
  return outputOf(program, ['pack', upperDir, ...places], "cannot pack the container's changes");
}

/** Packs a path of an image as a tar: one file, or the contents of a directory. `layers` are topmost first. */
export function readTree(program: string, layers: readonly string[], path: string): AsyncGenerator<Buffer> {
  return outputOf(program, ['tree', ...layers, '--', path], `cannot read ${path} of the image`);
}

/** Resolves each path in an image, and returns the metadata of those of its components that exist. */
export async function lookUp(
  program: string,
  layers: readonly string[],
  paths: readonly string[],
): Promise<CopyTarget[]> {
  const chunks: Buffer[] = [];
  const argv = ['lookup', ...layers, '--', ...paths];
  for await (const chunk of outputOf(program, argv, "cannot read the image's files")) chunks.push(chunk);
  const found: CopyTarget[] = [];
  let existing: CopyTarget['existing'] = [];
  for (const record of Buffer.concat(chunks).toString('utf8').split('\0').slice(0, -1)) {
    if (record.startsWith('> ')) {
      found.push({ path: record.slice(2), existing });
      existing = [];
      continue;
    }
    const [, type, mode, uid, gid, mtime, path = ''] =
      /^([dfo]) (\d+) (\d+) (\d+) (-?\d+) ([^]*)$/.exec(record) ?? [];
    existing.push({
      path,
      type: type === 'd' ? 'folder' : type === 'f' ? 'file' : 'other',
      mode: Number.parseInt(mode ?? '', 8),
      uid: Number(uid),
      gid: Number(gid),
      mtimeSeconds: Number(mtime),
    });
  }
  return found;
}
