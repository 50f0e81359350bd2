/**
 * `npm run bench -- place`: measures placing and committing tasks, without nodes or an API. It runs the real leader
 * loops on the real store, with the Raft log on disk. `PLACE=1000x100,1000x10x1` sets the sizes: nodes, tasks per node,
 * and replicas per service. Every five services share a network. Each client waits for one service before it creates
 * the next, and tasks run as soon as they are placed.
 */
import { createRaftNode, systemClock } from '#libs/raft';
import { createClusterStore, StoreMachine, type ReplicatedStore } from '#libs/store';
import { type Change, type NetworkId, type RevisionId, type ServiceId, type TaskSpec } from '#libs/model';
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { managerHeapFlags } from '../../apps/agent/src/node/manager-heap.js';
import { LeaderLoops } from '../../apps/manager/src/cluster/leader/index.js';
import { emptyCluster } from '../../apps/manager/src/cluster/leader/testing/empty-cluster.js';
import { idSource } from '../../apps/manager/src/cluster/random.js';
import { StatusWriter } from '../../apps/manager/src/cluster/sessions/status-writer.js';
import { machineLoad } from './figures.js';
import { nodeChange } from './plan.js';
import { processorMs } from './scale/leader-process.js';

const sizesDefault = '1000x10,1000x100,1000x10x1';
const replicasDefault = 100;
const servicesPerNetwork = 5;
/** With more replicas, the network's /22 would run out of addresses, and tasks would wait forever. */
const replicasMax = 150;
const creationsAtOnce = 8;
const clock = { nowMs: Date.now };
const newId = idSource({ bytes: (length) => randomBytes(length) });
const log = (level: string, message: string, fields: object = {}): void => {
  if (level !== 'debug' && level !== 'info') console.log(message, fields);
};

export async function benchPlace(): Promise<void> {
  const lacking = managerHeapFlags().filter((flag) => !process.execArgv.includes(flag));
  if (lacking.length > 0) {
    // Restart with the manager's flags, because heap sizes can be set only when a process starts.
    execFileSync(process.execPath, [...process.execArgv, ...lacking, process.argv[1]!, 'place'], {
      stdio: 'inherit',
    });
    return;
  }
  const sizes = (process.env['PLACE'] ?? sizesDefault).split(',').map((size) => size.split('x').map(Number));
  for (const [nodeCount = 0, tasksPerNode = 0, replicas = replicasDefault] of sizes)
    await benchSize({ nodeCount, taskCount: nodeCount * tasksPerNode, replicas });
}

interface Size {
  nodeCount: number;
  taskCount: number;
  replicas: number;
}

async function benchSize(size: Size): Promise<void> {
  if (size.replicas > replicasMax) throw new Error(`PLACE: a service has ${replicasMax} replicas at most`);
  // Use /var/tmp, which is on disk. /tmp may be in memory.
  const dir = mkdtempSync('/var/tmp/enxame-place-');
  const machine = new StoreMachine();
  const raft = createRaftNode({
    id: 'm1',
    origin: { kind: 'bootstrap', members: ['m1'] },
    dir: join(dir, 'raft'),
    keys: [{ id: 'bench', key: Buffer.alloc(32, 'bench') }],
    stateMachine: machine,
    clock: systemClock,
    random: Math.random,
    onFailure: (error) => log('error', 'the Raft log has failed', { error }),
  });
  await raft.start();
  const store = createClusterStore({ raft, machine, clock });
  const loops = new LeaderLoops({ store, clock, newId, log });
  const statuses = new StatusWriter({ store, clock, log, onUnknown: () => undefined });
  try {
    await store.propose(bootstrap());
    await store.propose(Array.from({ length: size.nodeCount }, (_, index) => nodeChange(index + 1)));
    await loops.start(1, new AbortController().signal);
    statuses.start();
    await place(store, statuses, size);
  } finally {
    await loops.stop();
    await statuses.stop();
    await raft.stop();
    rmSync(dir, { recursive: true, force: true });
  }
}

async function place(
  store: ReplicatedStore,
  statuses: StatusWriter,
  { nodeCount, taskCount, replicas }: Size,
): Promise<void> {
  const tenths: { atMs: number; processorMs: number }[] = [];
  const now = () => ({ atMs: performance.now(), processorMs: processorMs() });
  const begin = now();
  let [placed, running] = [0, 0];
  let end: () => void = () => undefined;
  const over = new Promise<void>((resolve) => (end = resolve));
  const waiting = new Map<ServiceId, { left: number; done: () => void }>();
  const stop = store.watch(({ changes }) => {
    for (const { table, before, after } of changes) {
      if (table !== 'tasks' || after === undefined || before?.status.state === after.status.state) continue;
      if (after.status.state === 'running' && ++running === taskCount) end();
      if (after.status.state !== 'assigned' || after.nodeId === undefined) continue;
      if (++placed % Math.ceil(taskCount / 10) === 0 || placed === taskCount) tenths.push(now());
      const status = { state: 'running', atMs: Date.now(), message: 'started' } as const;
      statuses.add({ taskId: after.id, nodeId: after.nodeId, status });
      const service = waiting.get(after.serviceId);
      if (service !== undefined && --service.left === 0) service.done();
    }
  });
  const names = Array.from({ length: Math.ceil(taskCount / replicas) }, (_, index) => index).values();
  const create = async (): Promise<void> => {
    for (const index of names) {
      const [id, left] = [newId<ServiceId>(), Math.min(replicas, taskCount - index * replicas)];
      const isPlaced = new Promise<void>((done) => waiting.set(id, { left, done }));
      await store.propose(serviceChanges({ id, index, replicas: left }));
      await isPlaced;
      waiting.delete(id);
    }
  };
  await Promise.all(Array.from({ length: creationsAtOnce }, create));
  const committed = now();
  await over;
  const ran = now();
  stop();
  const say = (what: string, value: string): void =>
    console.log(`${nodeCount} nodes, ${taskCount} tasks: ${what}: ${value}`);
  const rate = (from: typeof begin, to: typeof begin, count: number): string =>
    `${Math.round(count / ((to.atMs - from.atMs) / 1000))}/s`;
  const [first = begin, last = begin, beforeLast = begin] = [tenths[0], tenths.at(-1), tenths.at(-2)];
  say(
    'placed and committed, all, first and last tenth',
    `${rate(begin, committed, taskCount)}, ${rate(begin, first, taskCount / 10)} and ${rate(beforeLast, last, taskCount / 10)}`,
  );
  const cost = (from: typeof begin, to: typeof begin, count: number): string =>
    (((to.processorMs - from.processorMs) / count) * 1000).toFixed(0);
  say(
    'ms of processor time for 1,000 tasks until they run, all, first and last tenth',
    `${cost(begin, ran, taskCount)}, ${cost(begin, first, taskCount / 10)} and ${cost(beforeLast, last, taskCount / 10)}`,
  );
  say('memory', `${(process.memoryUsage().rss / 2 ** 20).toFixed(0)} MB; load ${machineLoad()}`);
}

function bootstrap(): Change[] {
  const { cluster, networks } = emptyCluster(22);
  if (cluster === undefined) throw new Error('the empty cluster has no settings');
  return [
    { op: 'put', table: 'clusters', object: cluster },
    ...[...networks.all()].map((object): Change => ({ op: 'put', table: 'networks', object })),
  ];
}

function serviceChanges({
  id,
  index,
  replicas,
}: {
  id: ServiceId;
  index: number;
  replicas: number;
}): Change[] {
  const revisionId = newId<RevisionId>();
  const [serviceName, network] = [`service-${index}`, `network-${Math.floor(index / servicesPerNetwork)}`];
  const taskTemplate: TaskSpec = {
    ContainerSpec: { Image: 'demo:1' },
    RestartPolicy: { Condition: 'any', Delay: 0 },
    Networks: [{ Target: network }],
  };
  const spec = {
    Name: serviceName,
    TaskTemplate: taskTemplate,
    Mode: { Replicated: { Replicas: replicas } },
  };
  const networkSpec = { Name: network, Driver: 'overlay' };
  return [
    ...(index % servicesPerNetwork === 0
      ? [
          {
            op: 'put',
            table: 'networks',
            object: { id: newId<NetworkId>(), spec: networkSpec, blocks: {} },
          } as const,
        ]
      : []),
    {
      op: 'put',
      table: 'revisions',
      object: { id: revisionId, serviceId: id, serviceName, serviceLabels: {}, taskTemplate },
    },
    { op: 'put', table: 'services', object: { id, spec, revisionId } },
  ];
}
