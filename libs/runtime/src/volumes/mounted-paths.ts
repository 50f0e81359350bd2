/** The node's mount points. */
import { readFile } from 'node:fs/promises';

/** In the order they were mounted. */
export async function mountedPaths(): Promise<Set<string>> {
  const lines = (await readFile('/proc/self/mountinfo', 'utf8')).split('\n');
  // mountinfo writes spaces and similar characters as octal escapes.
  const plain = (path: string): string =>
    path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return new Set(lines.map((line) => plain(line.split(' ')[4] ?? '')));
}
