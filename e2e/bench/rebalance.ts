/** `npm run bench -- rebalance`: replicas move from one node to three while clients keep their connections busy. */
import { enxameMain, eventually, run, TestCluster } from '../harness/cluster.js';
import { LoadClient } from '../harness/load.js';
import { machineLoad } from './figures.js';

const port = 18_462;

export async function benchRebalance(isQuick: boolean): Promise<void> {
  const replicas = isQuick ? 6 : 18;
  const cluster = new TestCluster('bench-rebalance', 2, 1);
  const setWorkers = async (availability: string): Promise<void> => {
    for (const node of ['node-2', 'node-3'])
      await cluster.docker(['node', 'update', '--availability', availability, node]);
  };
  const rebalance = async (): Promise<number> => {
    const options = { env: cluster.dockerEnvironment(), timeoutMs: 200_000 };
    const { code, stdout, stderr } = await run(
      process.execPath,
      [enxameMain, 'rebalance', '--json'],
      options,
    );
    if (code !== 0) throw new Error(`enxame rebalance failed: ${stdout}${stderr}`);
    return (JSON.parse(stdout) as { moves: unknown[] }).moves.length;
  };
  try {
    await cluster.up();
    await cluster.loadDemo();
    await setWorkers('pause');
    await cluster.serveDemo('web', { port, replicas, options: ['--no-resolve-image'] });
    await setWorkers('active');
    const targets = [1, 2, 3].map((node) => ({ host: cluster.addressOf(node), port }));
    await eventually('an answer', 10_000, () =>
      Promise.all(targets.map(({ host }) => fetch(`http://${host}:${port}/`))),
    );
    const load = new LoadClient(targets, 24).start();
    const startedAt = performance.now();
    const moves = await rebalance().finally(() => load.stop());
    const seconds = (performance.now() - startedAt) / 1000;
    const { sent, failed, failures } = await load.stop();
    const nodes = (await cluster.allRunning('web', replicas)).map(({ NodeID }) => NodeID);
    const counts = [...new Set(nodes)].map((id) => nodes.filter((each) => each === id).length);
    const again = await rebalance();
    console.log(
      `${replicas} replicas: ${moves} moves in ${seconds.toFixed(1)} s, then ${counts.join(' + ')}; second run: ${again} moves`,
    );
    console.log(
      [`${failed} failed of ${sent} requests on 24 connections; load ${machineLoad()}`, ...failures].join(
        '\n',
      ),
    );
    if (failed > 0 || again > 0) process.exitCode = 1;
  } finally {
    await cluster.end();
  }
}
