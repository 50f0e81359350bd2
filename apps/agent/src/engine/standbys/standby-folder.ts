/** The folder of one standby: its `state.json`, its journal and the programs that read and change its copy. */
import { spawn } from 'node:child_process';
import { createReadStream, existsSync } from 'node:fs';
import { lstat, readFile, realpath, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { PassThrough, type Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { isMissing, replaceDurably } from '#libs/files';
import { defaultUnpackProgram } from '#libs/images';
import {
  describeError,
  diskProblemOf,
  EnxameError,
  formatBytes,
  type CopiedVolume,
  type DiskProblem,
} from '#libs/model';
import { mountedPaths, sealedAtMs, type LocalVolume } from '#libs/runtime';
import { spareBytes } from '../volumes/disk-space.js';
import { finished } from '../volumes/tree-archive.js';
import { hasChangedSince, isHeldOpen } from './held-volumes.js';

export interface State {
  /** Absent until the first round is complete. */
  volumes?: CopiedVolume[];
  /** The last round applied to the copy. Cleared when the source cannot continue from that round. */
  roundId?: string | undefined;
  /** When that round began, by this node's clock. */
  copiedAtMs?: number;
  /** See `RoundCounts`. A stored copy may lack it until its next round. */
  count?: number;
  /** Set while a committed journal may not have been fully applied to the copy. */
  hasJournal?: true | undefined;
  /** A summary of the copy after its last round. It reveals changes made on this node, which the source cannot see. */
  outline?: string | undefined;
  /** Set once the promotion of the copy to real volumes has begun. */
  isPromoted?: true;
}

const spaceCheckBytes = 8 << 20;

function lateWriter(deed: string): EnxameError {
  const what = `a program or mount of the host ${deed}`;
  return new EnxameError('conflict', what, { fault: { kind: 'late-writer', what } });
}

/**
 * Prepares a former volume to become a standby. Throws if it is still in use, is a link or has a mount in it, because
 * rounds overwrite a standby and may delete it.
 */
export async function makeReusable({ name, source }: LocalVolume): Promise<void> {
  // An earlier attempt has already moved the directory.
  if (!existsSync(source)) return;
  const path = await realpath(source);
  const hasMount = [...(await mountedPaths())].some((each) => `${each}/`.startsWith(`${path}/`));
  const isElsewhere = hasMount || (await lstat(source)).isSymbolicLink();
  if (!isElsewhere && (await isHeldOpen(path))) throw lateWriter(`still uses volume ${name}`);
  const sinceMs = await sealedAtMs({ name, source });
  if (sinceMs !== undefined && (await hasChangedSince(path, sinceMs)))
    throw lateWriter(`may have changed volume ${name} after the last round`);
  if (isElsewhere)
    throw new EnxameError('conflict', `${source} is a link, or has a file system mounted in it`);
  const program = spawn(defaultUnpackProgram(), ['unlock', source], { env: {} });
  program.stdout.resume();
  await finished(program, new AbortController().signal);
}

export async function readState(folder: string): Promise<State> {
  try {
    return JSON.parse(await readFile(join(folder, 'state.json'), 'utf8')) as State;
  } catch (error) {
    if (isMissing(error)) return {};
    throw error;
  }
}

export const writeState = (folder: string, state: State): Promise<void> =>
  replaceDurably(join(folder, 'state.json'), JSON.stringify(state));

/** Applies a committed journal, and deletes any other. */
export async function settle(folder: string, { isFirstTry = false } = {}): Promise<State> {
  const { hasJournal, ...state } = await readState(folder);
  const journal = join(folder, 'journal');
  if (hasJournal) {
    await apply(folder, createReadStream(journal), new AbortController().signal).catch((error: unknown) => {
      throw diskRefusal(
        diskProblemOf(error) ?? 'unusable',
        `cannot apply the last changes to the copy: ${describeError(error)}`,
      );
    });
    state.outline = await outlineOf(folder);
    // Make the next round compare all files, because changes to the copy since the crash cannot be detected.
    if (!isFirstTry) state.roundId = undefined;
    await writeState(folder, state);
  }
  await rm(journal, { force: true });
  return state;
}

export async function outlineOf(folder: string): Promise<string> {
  const program = spawn(defaultUnpackProgram(), ['outline', folder], { env: {} });
  const outline = text(program.stdout);
  // Ignore errors of the output, and report the program's own message, which tells the leader of a failed disk.
  outline.catch(() => undefined);
  await finished(program, new AbortController().signal);
  return outline;
}

/** True if the copy no longer matches the outline. A stored copy may have none until its next round. */
export const isDamaged = async (folder: string, outline: string | undefined): Promise<boolean> =>
  outline !== undefined && !(await outlineOf(folder)).startsWith(outline);

/**
 * The outline's part about the data. The rest, about the numbered links, matters only to a round that continues the
 * last.
 */
export const ofData = (outline: string | undefined): string | undefined => outline?.split(' ')[0];

export async function apply(
  folder: string,
  round: AsyncIterable<Buffer>,
  signal: AbortSignal,
): Promise<void> {
  const program = spawn(defaultUnpackProgram(), ['apply', folder], { env: {} });
  program.stdout.resume();
  const ended = finished(program, signal);
  let readError: unknown;
  async function* watched(): AsyncGenerator<Buffer> {
    try {
      yield* round;
    } catch (error) {
      readError = error;
    }
  }
  // If the program exits early, its own message says why.
  const fed = pipeline(watched(), program.stdin).catch(() => undefined);
  await ended.catch((error: unknown) => Promise.reject(readError ?? error));
  await fed;
}

/** Streams the copy's file names and hashes for the source. The stream ends only if that list is complete. */
export function describeCopy(folder: string, signal: AbortSignal): Readable {
  const program = spawn(defaultUnpackProgram(), ['describe', folder], { env: {} });
  const description = program.stdout.pipe(new PassThrough(), { end: false });
  description.on('error', () => undefined);
  finished(program, signal).then(
    () => description.end(),
    (error: Error) => description.destroy(error),
  );
  return description;
}

export async function* withinSpace(
  folder: string,
  input: Readable,
  counted: { bytes: number },
): AsyncGenerator<Buffer> {
  let checkAtBytes = 0;
  for await (const chunk of input as AsyncIterable<Buffer>) {
    if (counted.bytes >= checkAtBytes) {
      if ((await spareBytes(folder)) < spaceCheckBytes) throw noSpace(counted.bytes + spaceCheckBytes);
      checkAtBytes += spaceCheckBytes;
    }
    counted.bytes += chunk.length;
    yield chunk;
  }
}

/** An error that makes the leader choose another node for the standby. */
export const diskRefusal = (problem: DiskProblem, message: string): EnxameError =>
  new EnxameError('resource-exhausted', message, { fault: { kind: 'disk', problem } });

export const noSpace = (bytes: number): EnxameError =>
  diskRefusal('full', `not enough disk space for ${formatBytes(bytes)} or more of changes`);

/** Throws unless the standbys are on the same mount as the volumes, because a promotion renames the copy. */
export async function requireVolumesMount(standbys: string): Promise<void> {
  const mounted = [...(await mountedPaths())].sort((a, b) => b.length - a.length);
  const placeOf = async (directory: string): Promise<string> => {
    const path = `${await realpath(directory)}/`;
    return `${(await stat(path)).dev} ${mounted.find((each) => path.startsWith(`${each}/`))}`;
  };
  if ((await placeOf(standbys)) !== (await placeOf(dirname(standbys))))
    throw diskRefusal(
      'unusable',
      `a copy in ${standbys} cannot be promoted, because that is on another mount. Stop Enxame there, and move it to the disk of ${dirname(standbys)} with "cp -a"`,
    );
}
