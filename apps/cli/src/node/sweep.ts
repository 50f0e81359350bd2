/** `enxame sweep`: stops the node and removes what it created in the kernel. Runs before the package is removed. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { machineNode } from '#libs/configuration';
import { isServed, removeDeadSocket } from '#libs/files';
import { listClusterRecords } from '../dev/cluster-index.js';
import { down } from '../dev/down.js';
import { shutDownNode, waitFor } from '../dev/engine-client.js';
import { runRoot, takenFolders } from '../dev/layout.js';
import {
  endProcessesOf,
  removeMountsAndCgroupsOf,
  removeNetworkOf,
  terminateContainersOf,
} from '../leftovers.js';
import { UserError } from '../user-error.js';

const usualGraceMs = 10_000;
/** How long the agent may take to shut down, besides its containers' grace period. */
const shutdownTimeoutMs = 60_000;

export async function sweepNode(): Promise<void> {
  if (process.getuid?.() !== 0)
    throw new UserError('stopping the node requires root. Run: sudo enxame sweep');
  const { config } = machineNode();
  for (const { name } of listClusterRecords()) {
    if (isRunByThisProgram(name)) await down({ name, purge: false });
  }
  const graceMs = config.shutdownTimeoutMs ?? usualGraceMs;
  // Let the agent stop the containers if it runs, because it knows their stop signals and grace periods.
  await shutDownNode(config.apiSocket, graceMs + shutdownTimeoutMs);
  // Stop the service, or systemd would restart the node.
  spawnSync('systemctl', ['stop', 'enxame.service'], { stdio: 'ignore' });
  const ownFolders = takenFolders.map((folder) => `${config.stateDir}/${folder}/`);
  const traces = {
    places: [`${config.runDir}/`, `${config.stateDir}/manager.json`, ...ownFolders],
    cgroup: config.cgroupParent,
  };
  await terminateContainersOf(traces, graceMs);
  await endProcessesOf(traces);
  await waitFor(`the agent at ${config.apiSocket} to exit`, shutdownTimeoutMs, async () =>
    (await isServed(config.apiSocket)) ? undefined : true,
  );
  await removeNetworkOf(config);
  await removeMountsAndCgroupsOf(traces);
  rmSync(config.runDir, { recursive: true, force: true });
  await removeDeadSocket(config.apiSocket);
  for (const listener of config.apiListeners ?? []) {
    if (listener.kind === 'unix') await removeDeadSocket(listener.path);
  }
  // Remove the directory only if it is empty, because local clusters keep their sockets there too.
  if (existsSync(runRoot) && readdirSync(runRoot).length === 0) spawnSync('rmdir', [runRoot]);
  console.log(`Stopped the node and its containers. Its data is still in ${config.stateDir}.`);
}

/** Whether this installation runs the cluster's supervisor. False for a cluster started from a source checkout. */
function isRunByThisProgram(cluster: string): boolean {
  const programs = fileURLToPath(new URL('.', import.meta.url));
  try {
    const pid = readFileSync(`${runRoot}/${cluster}/supervisor.pid`, 'utf8').trim();
    const words = readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0');
    return words.some((word) => word.startsWith(programs));
  } catch {
    // The supervisor is not running.
    return false;
  }
}
