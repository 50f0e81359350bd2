import { emptyHistogram, observe } from '#libs/model';
import type { ContainerCounters, ContainerState, InterfaceCounters, RuntimeEvent } from '#libs/runtime';
import { expect } from 'chai';
import { readMachine } from '../engine/system/machine.js';
import type { NodeStatus } from '../node/node-status.js';
import { addContainer } from './container-metrics.js';
import { EngineMetrics } from './engine-metrics.js';
import { Exposition, labelsText } from './exposition.js';
import { addMachine } from './machine-metrics.js';
import { addSwarm } from './swarm-metrics.js';

const id = 'a'.repeat(64);
const state = {
  config: {
    id,
    name: 'web.1.abc',
    image: { reference: 'demo:1' },
    labels: { 'com.docker.swarm.service.name': 'web', 'com.docker.stack.namespace': 'shop', secret: 'x' },
    resources: { memoryBytes: 64e6, nanoCpus: 5e8 },
  },
  phase: 'running',
  startedAtMs: 5_000,
  health: { status: 'healthy' },
} as unknown as ContainerState;
const counters: ContainerCounters = {
  atMs: 9_000,
  cpuUserNanoseconds: 2e9,
  cpuSystemNanoseconds: 5e8,
  throttling: { periods: 10, throttledPeriods: 2, throttledNanoseconds: 5e8 },
  memoryBytes: 1000,
  memoryInactiveFileBytes: 300,
  memoryRssBytes: 600,
  memoryCacheBytes: 400,
  memoryKills: 1,
  pids: 3,
  reads: 2,
  readBytes: 8192,
  writes: 0,
  writtenBytes: 0,
  network: { eth0: { receivedBytes: 7, sentDropped: 2 } as InterfaceCounters },
};

/** Returns the sample values, keyed by name and labels as they are written. */
function samples(fill: (out: Exposition) => void): Map<string, number> {
  const out = new Exposition();
  fill(out);
  return new Map(
    out
      .bytes()
      .toString()
      .split('\n')
      .filter((line) => line !== '' && !line.startsWith('#'))
      .map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.slice(line.lastIndexOf(' ')))]),
  );
}

describe('metrics', () => {
  it('escape label values', () => {
    expect(labelsText({ name: 'a"b\\c\nd' })).to.equal('{name="a\\"b\\\\c\\nd"}');
  });

  it('are encoded as UTF-8', () => {
    const out = new Exposition();
    for (const name of ['a', 'b']) out.add('gauge', name, labelsText({ image: 'größe' }), 0.1 + 0.2);
    const line = (name: string): string =>
      `# TYPE ${name} gauge\n${name}{image="größe"} 0.30000000000000004\n`;
    expect(out.bytes().toString()).to.equal(line('a') + line('b'));
  });

  it('keep the samples of a family together, after its type', () => {
    const out = new Exposition();
    out.add('gauge', 'a', '', 1);
    out.add('counter', 'b', '', 1);
    out.add('gauge', 'a', '{x="1"}', 2);
    expect(out.bytes().toString()).to.equal('# TYPE a gauge\na 1\na{x="1"} 2\n# TYPE b counter\nb 1\n');
  });

  it('have cumulative histogram buckets', () => {
    const histogram = emptyHistogram();
    for (const seconds of [0.02, 0.02, 3, 60]) observe(histogram, seconds);
    const found = samples((out) => out.addHistogram('h', { action: 'start' }, histogram));
    expect(found.get('h_bucket{action="start",le="0.01"}')).to.equal(0);
    expect(found.get('h_bucket{action="start",le="0.025"}')).to.equal(2);
    expect(found.get('h_bucket{action="start",le="5"}')).to.equal(3);
    expect(found.get('h_bucket{action="start",le="+Inf"}')).to.equal(4);
    expect(found.get('h_count{action="start"}')).to.equal(4);
  });

  it("show containers as cAdvisor does, with only Docker's labels", () => {
    const found = samples((out) => addContainer(out, state, counters));
    const labels =
      `id="/docker/${id}",name="web.1.abc",image="demo:1",` +
      'container_label_com_docker_swarm_service_name="web",container_label_com_docker_stack_namespace="shop"';
    const value = (name: string): number | undefined => found.get(`container_${name}{${labels}}`);
    expect(value('cpu_usage_seconds_total')).to.equal(2.5);
    expect(value('cpu_cfs_throttled_seconds_total')).to.equal(0.5);
    expect(value('memory_working_set_bytes')).to.equal(700);
    expect(value('memory_rss')).to.equal(600);
    expect(value('memory_swap'), 'what is not counted').to.equal(undefined);
    expect(value('oom_events_total')).to.equal(1);
    expect(value('fs_reads_bytes_total')).to.equal(8192);
    expect(value('spec_cpu_quota')).to.equal(50_000);
    expect(value('health_state')).to.equal(1);
    expect(value('start_time_seconds')).to.equal(5);
    expect(found.get(`container_network_receive_bytes_total{${labels},interface="eth0"}`)).to.equal(7);
    expect(
      found.get(`container_network_transmit_packets_dropped_total{${labels},interface="eth0"}`),
    ).to.equal(2);
  });

  it('show the machine as node_exporter does', () => {
    const texts = {
      stat: 'cpu  9 9 9 9\ncpu0 100 0 50 900 3 0 1 0 0 0\ncpu1 200 0 50 800 0 0 0 0 0 0\nbtime 1700000000\n',
      loadavg: '0.50 1.25 2.00 1/300 4242\n',
      meminfo: 'MemTotal:       1000 kB\nMemAvailable:    500 kB\n',
      diskstats: ' 254 0 vda 10 0 8 0 5 0 16 0 0 0 0\n   7 0 loop0 1 0 1 0 1 0 1 0 0 0 0\n',
      filesystems: [{ mountpoint: '/', sizeBytes: 10, freeBytes: 5, availableBytes: 4 }],
    };
    const found = samples((out) => addMachine(out, texts, 5000));
    expect(found.get('node_cpu_seconds_total{cpu="1",mode="user"}')).to.equal(2);
    expect(found.get('machine_cpu_cores')).to.equal(2);
    expect(found.get('node_load5')).to.equal(1.25);
    expect(found.get('node_memory_MemTotal_bytes')).to.equal(1_024_000);
    expect(found.get('node_filesystem_avail_bytes{mountpoint="/"}')).to.equal(4);
    expect(found.get('node_disk_written_bytes_total{device="vda"}')).to.equal(8192);
    expect([...found.keys()].some((name) => name.includes('loop0'))).to.equal(false);
  });

  it('show the engine as dockerd does, including timed routes', async () => {
    const engine = new EngineMetrics();
    let endStream: (() => void) | undefined;
    const [create, other, info, events] = engine.timing([
      { method: 'POST', path: '/containers/create', handler: async () => undefined },
      { method: 'GET', path: '/_ping', handler: async () => undefined },
      { method: 'GET', path: '/info', handler: async () => undefined },
      {
        method: 'GET',
        path: '/events',
        handler: () => new Promise<void>((resolve) => (endStream = resolve)),
      },
    ]);
    await info?.handler(undefined as never, undefined as never);
    const streams = [1, 2].map(() => events?.handler(undefined as never, undefined as never));
    endStream?.();
    await streams[1];
    await create?.handler(undefined as never, undefined as never);
    await other?.handler(undefined as never, undefined as never);
    const probe = (hasPassed: boolean) => engine.count({ type: 'probe', hasPassed } as RuntimeEvent);
    engine.count({ type: 'start' } as RuntimeEvent);
    for (const hasPassed of [true, true, false]) probe(hasPassed);
    for (const hasFailed of [false, true]) engine.countBuild(hasFailed);
    const found = samples((out) =>
      engine.add(out, {
        counts: { containers: 3, running: 2, paused: 0, stopped: 1, images: 1 },
        status: { state: 'active', nodeId: 'n1', managers: [] },
        machine: readMachine(),
        version: '29.10.0',
      }),
    );
    expect(found.get('engine_daemon_container_actions_seconds_count{action="create"}')).to.equal(1);
    expect(found.get('engine_daemon_container_actions_seconds_count{action="start"}')).to.equal(0);
    expect(found.get('engine_daemon_container_states_containers{state="stopped"}')).to.equal(1);
    expect(found.get('engine_daemon_events_total')).to.equal(1);
    expect(found.get('engine_daemon_events_subscribers_total')).to.equal(1);
    expect(found.get('engine_daemon_host_info_functions_seconds_count{function="system_info"}')).to.equal(1);
    expect(found.get('engine_daemon_health_checks_total')).to.equal(3);
    expect(found.get('engine_daemon_health_checks_failed_total')).to.equal(1);
    expect(found.get('builder_builds_triggered_total')).to.equal(2);
    expect(found.get('builder_builds_failed_total{reason="error_processing_commands_error"}')).to.equal(1);
  });

  it('show the cluster as Swarm does', () => {
    const counts = { services: 4, networks: 2, secrets: 0, configs: 0 };
    const cluster = {
      ...counts,
      clusterId: 'c1',
      isLeader: true,
      nodes: { ready: 3 },
      tasks: { running: 9 },
      latencies: { swarm_raft_transaction_latency_seconds: { counts: [2, 1], bounds: [0.1], sum: 0.5 } },
    };
    const status: NodeStatus = { state: 'active', nodeId: 'n1', role: 'manager', managers: [] };
    const found = samples((out) => addSwarm(out, { status, hostname: 'm1', cluster }));
    expect(found.get('swarm_node_info{swarm_id="c1",node_id="n1"}')).to.equal(1);
    expect(found.get('swarm_manager_tasks_total{state="running"}')).to.equal(9);
    expect(found.get('swarm_manager_services_total')).to.equal(4);
    expect(found.get('swarm_raft_transaction_latency_seconds_bucket{le="+Inf"}')).to.equal(3);
    const meta = 'node_meta{node_id="n1",node_name="m1",container_label_com_docker_swarm_node_id="n1"}';
    expect(found.get(meta)).to.equal(1);
  });
});
