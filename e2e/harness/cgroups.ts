import { existsSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';

const root = '/sys/fs/cgroup';

/** Removes an empty cgroup from every hierarchy. Returns the number of hierarchies that had it. */
export function removeCgroup(name: string): number {
  let count = 0;
  for (const hierarchy of ['', ...readdirSync(root)]) {
    const path = join(root, hierarchy, name);
    if (!existsSync(path)) continue;
    rmdirSync(path);
    count++;
  }
  return count;
}
