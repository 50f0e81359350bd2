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
import { addMachine } from './machine-metrics.js';
import { addSwarm } from './swarm-metrics.js';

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

/** A batch of this many containers takes about a millisecond. Other requests are served between the batches. */
const containersPerTurn = 10;

export async function renderMetrics(sources: MetricsSources): Promise<Buffer> {
  const { runtime, engine, status, counts, hostname, version, nowMs, log } = sources;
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
  let read = 0;
  for (const state of runtime.list()) {
    if (state.phase !== 'running') continue;
    if (read++ % containersPerTurn === 0) await new Promise<void>((resolve) => setImmediate(resolve));
    try {
      addContainer(out, state, runtime.counters(state.config.id));
    } catch (error) {
      // The container exited while it was being read.
      log('debug', "cannot read a container's metrics", { container: state.config.id, error });
    }
  }
  return out.bytes();
}

async function filesystemOf(mountpoint: string): Promise<{
  mountpoint: string;
  sizeBytes: number;
  freeBytes: number;
  availableBytes: number;
}> {
  const { bsize, blocks, bfree, bavail } = await statfs(mountpoint);
  return { mountpoint, sizeBytes: blocks * bsize, freeBytes: bfree * bsize, availableBytes: bavail * bsize };
}
