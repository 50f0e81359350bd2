/** `enxame dev down`: stops a local cluster, even if another process started it or its supervisor was killed. */
import { existsSync, readFileSync } from 'node:fs';
import { removeClusterData } from './cluster-data.js';
import { readClusterRecord, releaseClusterIndex } from './cluster-index.js';
import { shutDownNode, waitFor } from './engine-client.js';
import { checkClusterName, layOutDevCluster, runRoot, stopCommandOf } from './layout.js';
import { lockCluster } from './supervisor.js';
import { sweep } from './sweep.js';
import { UserError } from '../user-error.js';

const supervisorStopTimeoutMs = 90_000;

export async function down(options: { name: string; purge: boolean }): Promise<void> {
  if (process.getuid?.() !== 0)
    throw new UserError(`stopping a cluster needs root. Use: sudo ${stopCommandOf(options.name)}`);
  checkClusterName(options.name);
  const record = readClusterRecord(options.name);
  if (!record) {
    console.log(`there is no cluster "${options.name}"`);
    return;
  }
  const layout = layOutDevCluster(record, record.index);
  let lock = await lockCluster(options.name);
  if (!lock) {
    const pid = Number(readFileSync(`${runRoot}/${options.name}/supervisor.pid`, 'utf8'));
    process.kill(pid, 'SIGTERM');
    lock = await waitFor(`the supervisor (process ${pid}) to exit`, supervisorStopTimeoutMs, () =>
      lockCluster(options.name),
    );
  } else if (existsSync(layout.runDir)) {
    // The supervisor was killed, so stop the daemons that it has left behind.
    await Promise.all(layout.nodes.map((node) => shutDownNode(node.config.apiSocket)));
    await sweep(layout);
  }
  if (options.purge) {
    const others = removeClusterData(
      layout.stateDir,
      layout.nodes.map(({ name }) => name),
    );
    if (others.length > 0)
      console.log(`kept what is not the cluster's in ${layout.stateDir}: ${others.join(', ')}`);
    releaseClusterIndex(layout.index);
  }
  await lock.release();
  console.log(
    `cluster "${options.name}" is down${options.purge ? ', and its data was deleted' : `; its data is kept in ${layout.stateDir}`}`,
  );
}
