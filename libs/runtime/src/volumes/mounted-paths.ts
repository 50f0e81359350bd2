/** The node's mount points. */
import { requireAnswer } from '#libs/files';
import { readFile, realpath } from 'node:fs/promises';

/** In the order they were mounted. */
export const mountedPaths = async (): Promise<Set<string>> =>
  new Set((await readMounts()).map(({ target }) => target));

/** `origin` is the device's number, followed by the mounted directory's path on it. */
export async function readMounts(): Promise<{ target: string; origin: string }[]> {
  const lines = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  // mountinfo writes spaces and similar characters as octal escapes.
  const plain = (path: string): string =>
    path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return lines.filter(Boolean).map((line) => {
    const [, , device, root = '', target = ''] = line.split(' ');
    return { target: plain(target), origin: `/${device}${plain(root)}` };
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
