/** This node's Prometheus metrics, under the names that existing dashboards and alerts use. */
import type { SwarmCounts } from '#libs/model';
import type { Log } from '#libs/log';
import type { ContainerRuntime } from '#libs/runtime';
import { readFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { readMachine } from '../engine/system/machine.js';
import type { NodeCounts, NodeStatus } from '../node/node-status.js';
import { addContainer } from './container-metrics.js';
import type { EngineMetrics } from './engine-metrics.js';
import { Exposition, labelsText } from './exposition.js';
import type { GatewayMetrics } from './gateway-metrics.js';
import { addMachine, type MachineTexts } from './machine-metrics.js';
import { addSwarm } from './swarm-metrics.js';
import { readRunning } from '../node/read-running.js';

export { EngineMetrics } from './engine-metrics.js';
export { GatewayMetrics } from './gateway-metrics.js';
export { MetricsServer } from './metrics-server.js';

export interface MetricsSources {
  runtime: Pick<ContainerRuntime, 'list' | 'counters'>;
  engine: EngineMetrics;
  gateway: GatewayMetrics;
  stateDir: string;
  hostname: string;
  version: string;
  status(): NodeStatus;
  counts(): NodeCounts;
  /** Faults by kind of domain. */
  faults(): ReadonlyMap<string, number>;
  /** Undefined if this node has no manager, or its manager is not responding. */
  clusterCounts(): Promise<SwarmCounts | undefined>;
  nowMs(): number;
  log: Log;
}

export async function renderMetrics(sources: MetricsSources): Promise<Buffer> {
  const { runtime, engine, status, counts, hostname, version, nowMs } = sources;
  const out = new Exposition();
  engine.add(out, { counts: counts(), status: status(), machine: readMachine(), version });
  for (const [part, count] of sources.faults())
    out.add('counter', 'enxame_faults_total', labelsText({ part }), count);
  sources.gateway.add(out, nowMs());
  addSwarm(out, { status: status(), hostname, cluster: await sources.clusterCounts() });
  const filesystems = await Promise.all(['/', sources.stateDir].map(filesystemOf));
  const [stat = '', loadavg = '', meminfo = '', diskstats = ''] = [
    'stat',
    'loadavg',
    'meminfo',
    'diskstats',
  ].map((name) => readFileSync(`/proc/${name}`, 'utf8'));
  addMachine(out, { stat, loadavg, meminfo, diskstats, filesystems }, nowMs());
  await readRunning(sources, (state) => addContainer(out, state, runtime.counters(state.config.id)));
  return out.bytes();
}

async function filesystemOf(mountpoint: string): Promise<MachineTexts['filesystems'][number]> {
  const { bsize, blocks, bfree, bavail } = await statfs(mountpoint);
  return { mountpoint, sizeBytes: blocks * bsize, freeBytes: bfree * bsize, availableBytes: bavail * bsize };
}
