/** `enxame dev ls`: lists the local clusters on this machine. */
import { aligned } from '../output.js';
import { printJson } from '../print-json.js';
import { listClusterRecords } from './cluster-index.js';
import { runRoot } from './layout.js';
import { lockCluster } from './supervisor.js';

export async function list({ json }: { json: boolean }): Promise<void> {
  const clusters = [];
  for (const { name, managers, workers } of listClusterRecords()) {
    const lock = await lockCluster(name);
    await lock?.release();
    const state = lock === undefined ? 'running' : 'stopped';
    const socket = state === 'running' ? `unix://${runRoot}/${name}/node-1.sock` : null;
    clusters.push({ name, managers, workers, state, socket });
  }
  if (json) return printJson(clusters);
  const rows = clusters.map((cluster) => Object.values(cluster).map((cell) => String(cell ?? '-')));
  console.log(aligned([['NAME', 'MANAGERS', 'WORKERS', 'STATE', 'SOCKET'], ...rows]).join('\n'));
}
