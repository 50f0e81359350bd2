/**
 * Removes the cgroups of deleted containers. They are left behind if an agent is killed between removing a container
 * and its cgroup.
 */
import { killAll, removeCgroups } from './cgroup-files.js';
import { cgroupDirectories } from './cgroup-plan.js';
import type { CgroupLayout } from './detect.js';
import { entriesOf } from '../files/entries.js';

export async function removeStrayCgroups(options: {
  layout: CgroupLayout;
  parent: string;
  /** Other programs may have cgroups under the same parent. */
  isOfContainer(name: string): boolean;
  isKnown(name: string): boolean;
  sleep(delayMs: number): Promise<void>;
  log(error: unknown, what: string): void;
}): Promise<void> {
  const { layout, parent } = options;
  for (const folder of cgroupDirectories(layout, parent, '')) {
    for (const entry of await entriesOf(folder)) {
      const { name } = entry;
      if (!entry.isDirectory() || !options.isOfContainer(name) || options.isKnown(name)) continue;
      try {
        await killAll(layout, parent, name);
        await removeCgroups(layout, parent, name, (delayMs) => options.sleep(delayMs));
      } catch (error) {
        options.log(error, `cannot remove the cgroups of deleted container ${name}`);
      }
    }
  }
}
