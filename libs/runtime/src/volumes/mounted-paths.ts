/** The node's mount points. */
import { requireAnswer } from '#libs/files';
import { readFile, realpath } from 'node:fs/promises';

/** In the order they were mounted. */
export async function mountedPaths(): Promise<Set<string>> {
  const lines = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  // mountinfo writes spaces and similar characters as octal escapes.
  const plain = (path: string): string =>
    path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return new Set(lines.map((line) => plain(line.split(' ')[4] ?? '')));
}

export const mountsBelow = async (path: string): Promise<string[]> =>
  [...(await mountedPaths())].filter((each) => each.startsWith(`${path}/`));

/** Throws if the directory hangs, or a disk or share that is mounted in it. */
export async function requireAnswers(directory: string, waitMs?: number): Promise<void> {
  if ((await requireAnswer(directory, waitMs)) !== 'directory') return;
  const mounts = await mountsBelow(await realpath(directory).catch(() => directory));
  await Promise.all(mounts.map((path) => requireAnswer(path, waitMs)));
}
