/** Returns the total size of the files below a directory. Hard-linked files are counted once. */
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from './errno.js';
import { entriesOf } from './entries.js';

export async function folderSize(folder: string): Promise<number> {
  const seen = new Set<string>();
  let bytes = 0;
  const folders = [folder];
  for (let current = folders.pop(); current !== undefined; current = folders.pop()) {
    for (const entry of await entriesOf(current)) {
      const path = join(current, entry.name);
      if (entry.isDirectory()) {
        folders.push(path);
        continue;
      }
      const stats = await lstat(path).catch(unlessMissing);
      if (stats === undefined) continue;
      if (stats.nlink > 1) {
        const key = `${stats.dev}:${stats.ino}`;
        if (seen.has(key)) continue;
        seen.add(key);
      }
      bytes += stats.size;
    }
  }
  return bytes;
}
