import { prepareGivenParent, readCpuset } from '../cgroup/cgroup-files.js';
import type { CgroupLayout } from '../cgroup/detect.js';
import { readCgroupsPath, type ParentCpuset } from './bundle-resources.js';
import { Field } from './field.js';

/**
 * Creates the container's parent cgroups if needed, and prepares them for limits on their children. Returns the values
 * that a new v1 cpuset must be given, because it inherits none.
 */
export async function prepareParentOf(
  layout: CgroupLayout,
  config: unknown,
  id: string,
): Promise<ParentCpuset> {
  const linux = new Field(config, '').at('linux');
  const cpu = linux.at('resources').at('cpu');
  const asksForCpuset = !cpu.at('cpus').isAbsent || !cpu.at('mems').isAbsent;
  if (layout.version === 1 && !asksForCpuset) return {};
  const { parent } = readCgroupsPath(linux, id);
  await prepareGivenParent(layout, parent);
  return readCpuset(layout, parent);
}
