/** The node's mount points. */
import { requireAnswer } from '#libs/files';
import { readFile, realpath } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { unescapeOctal } from '../cgroup/detect.js';

/** In the order they were mounted. */
export const mountedPaths = async (): Promise<Set<string>> =>
  new Set((await readMounts()).map(({ target }) => target));

interface Mount {
  target: string;
  /** The device's number, followed by the mounted directory's path on it. */
  origin: string;
  isWritable: boolean;
}

export async function readMounts(pid = 'self'): Promise<Mount[]> {
  const lines = (await readFile(`/proc/${pid}/mountinfo`, 'utf8')).split('\n');
  return lines.filter(Boolean).map((line) => {
    const [, , device, root = '', target = '', options = ''] = line.split(' ');
    return {
      target: unescapeOctal(target),
      origin: `/${device}${unescapeOctal(root)}`,
      isWritable: options.startsWith('rw'),
    };
  });
}

export const mountsBelow = async (path: string): Promise<string[]> =>
  [...(await mountedPaths())].filter((each) => each.startsWith(`${path}/`));

/** Throws if the directory hangs, or a disk or share that is mounted in it. */
export async function requireAnswers(directory: string, waitMs?: number): Promise<void> {
  if ((await requireAnswer(directory, waitMs)) !== 'directory') return;
  const mounts = await mountsBelow(await realpath(directory).catch(() => directory));
  await Promise.all(mounts.map((path) => requireAnswer(path, waitMs)));
}

export const containsPath = (outer: string, inner: string): boolean =>
  `${inner}/`.startsWith(outer.replace(/\/*$/, '/'));

/** Where a path without links is on its disk, in the form of a mount's `origin`. */
export function originOf(mounts: readonly Mount[], path: string): string {
  const { target = '/', origin = '/' } =
    mounts
      .filter((each) => containsPath(each.target, path))
      .sort((a, b) => a.target.length - b.target.length)
      .at(-1) ?? {};
  return join(origin, relative(target, path));
}
