/** Removes whatever a local cluster's daemons failed to clean up in the kernel and in /run. */
import { rmSync } from 'node:fs';
import { endProcessesOf, removeMountsAndCgroupsOf, removeNetworkOf } from '../leftovers.js';
import type { DevLayout, DevNode } from './layout.js';
import { removeUnderlay } from './underlay.js';

export async function sweep(layout: DevLayout): Promise<void> {
  const { name, stateDir, runDir, nodes } = layout;
  const traces = { places: [`${stateDir}/node-`, `${runDir}/`], cgroup: `enxame/${name}` };
  await endProcessesOf(traces);
  // Node 1 shares the machine's namespace; the other nodes' kernel state goes with their namespaces.
  await removeNetworkOf((nodes[0] as DevNode).config);
  removeUnderlay(layout);
  await removeMountsAndCgroupsOf(traces);
  rmSync(runDir, { recursive: true, force: true });
}
