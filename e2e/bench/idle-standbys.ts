/** `npm run bench -- idle-standbys`: the processor time and the log entries that twenty unchanged standbys cost. */
import type { Operations } from '#libs/api-client';
import { setTimeout as sleep } from 'node:timers/promises';
import { eventually, readProcessFile, TestCluster } from '../harness/cluster.js';
import { machineLoad } from './figures.js';

const nodes = [1, 2, 3];

/** With the children that have exited. The kernel counts in hundredths of a second. */
function processorSeconds(pid: number): number {
  const fields = readProcessFile(pid, 'stat').split(') ')[1]!.split(' ');
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}

/** ENXAME_STANDBYS sets their number, and ENXAME_FAILOVER=auto gives them leases. */
export async function benchIdleStandbys(isQuick: boolean): Promise<void> {
  const [count, seconds] = [Number(process.env.ENXAME_STANDBYS ?? 20), isQuick ? 30 : 90];
  const cluster = new TestCluster('bench-idle-standbys', 0, 3);
  const docker = (line: string): Promise<string> => cluster.docker(line.split(' '));
  const counters = async (): Promise<number[]> => {
    await docker('node update --label-add mark=' + Date.now() + ' node-1');
    const index = Number(await docker('node inspect -f {{.Version.Index}} node-1'));
    const sum = (pidOf: (node: number) => number): number =>
      nodes.reduce((total, node) => total + processorSeconds(pidOf(node)), 0);
    return [sum((node) => cluster.managerPid(node)), sum((node) => cluster.agentPid(node)), index];
  };
  const measure = async (title: string): Promise<void> => {
    const before = await counters();
    await sleep(seconds * 1_000);
    const [managers, agents, entries] = (await counters()).map((now, at) =>
      (((now - before[at]! - Number(at === 2)) * 60) / seconds).toFixed(1),
    );
    console.log(
      `${title}, per minute: managers ${managers} s, agents ${agents} s, ${entries} log entries (load ${machineLoad()})`,
    );
  };
  await cluster.up(['--heartbeat-ms', '5000']);
  try {
    await cluster.loadDemo();
    const names = Array.from({ length: count }, (_, at) => `db${at}`);
    for (const name of names)
      await docker(
        `service create -d --no-resolve-image --name ${name} -l enxame.volumes=pinned --no-healthcheck --mount src=${name},dst=/data enxame/demo:1`,
      );
    for (const name of names) await cluster.allRunning(name, 1, 120_000);
    await sleep(15_000);
    await measure(`${count} services`);
    const failover = `--label-add enxame.failover=${process.env.ENXAME_FAILOVER ?? 'manual'}`;
    for (const name of names)
      await docker(`service update -d --no-resolve-image --label-add enxame.standby=10s ${failover} ${name}`);
    await eventually('all standbys', 300_000, async () => {
      type List = Operations['listVolumeStandbys']['response'];
      const { standbys } = (await cluster.ask<List>(1, 'GET', '/enxame/v1/volume-standbys')).body;
      return standbys.filter(({ condition }) => condition === 'ready').length === count;
    });
    await sleep(25_000);
    await measure('The same with standbys at 10 s');
  } finally {
    await cluster.end();
  }
}
