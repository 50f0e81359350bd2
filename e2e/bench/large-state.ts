/**
 * Writes a large cluster into the state directory of a stopped manager: services whose tasks run on nodes that never
 * connect.
 */
import {
  nanosecondsPerMillisecond,
  type Cluster,
  type Network,
  type NetworkId,
  type Node,
  type NodeId,
  type Revision,
  type RevisionId,
  type Service,
  type ServiceId,
  type TableName,
  type Tables,
  type Task,
  type TaskId,
} from '#libs/model';
import { readStorageKeys } from '#libs/pki';
import { createRaftNode, createGroupFrom, nodeDisk, systemClock } from '#libs/raft';
import { encodeSnapshot, StoreMachine, type StoreState } from '#libs/store';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { nodeChange } from './plan.js';

const tasksPerNode = 100;
const replicas = 100;
const servicesPerNetwork = 5;
const vniFirst = 5_000;
/** Absent nodes are marked down after a few of these periods. The benchmark ends before that. */
const heartbeatPeriodMs = 3_600_000;
const linesAtOnce = 100;
const atMs = Date.now();
const meta = { version: 1, createdAtMs: atMs, updatedAtMs: atMs };

type Line = { [T in TableName]: { table: T; object: Tables[T] } }[TableName];

/** `stateDir` must belong to the cluster's only manager. */
export async function fillState(stateDir: string, taskCount: number): Promise<void> {
  const stored = readStorageKeys(stateDir);
  if (stored?.kind !== 'open') throw new Error(`${stateDir} has no open storage keys`);
  const id = readFileSync(join(stateDir, 'raft-id'), 'utf8').trim();
  const dir = join(stateDir, 'raft');
  const { state, term } = await stateIn({ dir, id, keys: stored.keys });
  const { cluster } = state;
  if (cluster === undefined) throw new Error(`${stateDir} is of no cluster`);
  rmSync(dir, { recursive: true });
  createGroupFrom(nodeDisk, {
    dir,
    id,
    index: state.index,
    term: term + 1,
    chunks: chunksOf(withPatience(state, cluster), taskCount),
    keys: stored.keys,
    clusterId: cluster.id,
  });
}

async function stateIn(options: Pick<Parameters<typeof createRaftNode>[0], 'dir' | 'id' | 'keys'>) {
  const machine = new StoreMachine();
  const raft = createRaftNode({
    ...options,
    origin: { kind: 'bootstrap', members: [options.id] },
    stateMachine: machine,
    clock: systemClock,
    random: Math.random,
    onFailure: (error) => {
      throw error;
    },
  });
  await raft.start();
  try {
    await raft.readIndex();
    return { state: machine.view(), term: raft.status().term };
  } finally {
    await raft.stop();
  }
}

function withPatience(state: StoreState, cluster: Readonly<Cluster>): StoreState {
  const HeartbeatPeriod = heartbeatPeriodMs * nanosecondsPerMillisecond;
  const writer = state.writer();
  writer.set('clusters', { ...cluster, spec: { ...cluster.spec, Dispatcher: { HeartbeatPeriod } } });
  return writer.finish(state.index);
}

function* chunksOf(state: StoreState, taskCount: number): Generator<Uint8Array> {
  yield* encodeSnapshot(state);
  let lines: string[] = [];
  for (const line of linesOf(taskCount)) {
    if (lines.push(`${JSON.stringify(line)}\n`) < linesAtOnce) continue;
    yield Buffer.from(lines.join(''));
    lines = [];
  }
  yield Buffer.from(lines.join(''));
}

function* linesOf(taskCount: number): Generator<Line> {
  const nodeCount = Math.ceil(taskCount / tasksPerNode);
  for (let index = 0; index < nodeCount; index++) yield { table: 'nodes', object: nodeAt(index) };
  for (let index = 0; index * replicas < taskCount; index++) {
    const network = networkAt(Math.floor(index / servicesPerNetwork));
    if (index % servicesPerNetwork === 0) yield { table: 'networks', object: network };
    const [revision, service] = serviceAt(index, network);
    yield { table: 'revisions', object: revision };
    yield { table: 'services', object: service };
    for (let slot = 1; slot <= Math.min(replicas, taskCount - index * replicas); slot++) {
      const nodeId = idOf<NodeId>('node', (index * replicas + slot) % nodeCount);
      yield { table: 'tasks', object: taskAt({ service, index, slot, nodeId, network }) };
    }
  }
}

/** Returns an ID of the same length as a real one. */
function idOf<Id extends string>(kind: string, index: number): Id {
  return `${kind}${String(index).padStart(25 - kind.length, '0')}` as Id;
}

function nodeAt(index: number): Node {
  // The low numbers are left for the real cluster's nodes.
  const change = nodeChange(index + 1_000);
  if (change.op !== 'put' || change.table !== 'nodes') throw new Error('a node is put');
  return { ...change.object, ...meta, id: idOf('node', index) };
}

function networkAt(index: number): Network {
  return {
    ...meta,
    id: idOf<NetworkId>('net', index),
    spec: { Name: `stack-${index}`, Driver: 'overlay' },
    subnet: `${addressAt(index, 0)}/20`,
    vni: vniFirst + index,
    blocks: {},
  };
}

/** Subnets with room for 4,096 addresses, from 10.16.0.0 on. */
function addressAt(network: number, host: number): string {
  const number = 2 ** 20 + network * 2 ** 12 + host;
  return `10.${number >>> 16}.${(number >>> 8) & 255}.${number & 255}`;
}

function serviceAt(index: number, network: Network): [Revision, Service] {
  const [id, revisionId] = [idOf<ServiceId>('service', index), idOf<RevisionId>('revision', index)];
  const name = `service-${index}`;
  const taskTemplate = {
    ContainerSpec: { Image: 'demo:1' },
    RestartPolicy: { Condition: 'any' as const, Delay: 0 },
    Networks: [{ Target: network.id }],
  };
  const address = addressAt(Math.floor(index / servicesPerNetwork), 2 + (index % servicesPerNetwork));
  return [
    { ...meta, id: revisionId, serviceId: id, serviceName: name, serviceLabels: {}, taskTemplate },
    {
      ...meta,
      id,
      revisionId,
      spec: { Name: name, TaskTemplate: taskTemplate, Mode: { Replicated: { Replicas: replicas } } },
      endpoint: { mode: 'vip', ports: [], virtualIps: [{ networkId: network.id, address }] },
    },
  ];
}

interface Placed {
  service: Service;
  index: number;
  slot: number;
  nodeId: NodeId;
  network: Network;
}

function taskAt({ service, index, slot, nodeId, network }: Placed): Task {
  const host = 16 + (index % servicesPerNetwork) * replicas + slot;
  const address = addressAt(Math.floor(index / servicesPerNetwork), host);
  return {
    ...meta,
    id: idOf<TaskId>('task', index * replicas + slot),
    serviceId: service.id,
    revisionId: service.revisionId,
    slot,
    nodeId,
    networks: [{ networkId: network.id, address }],
    desiredState: 'running',
    cause: 'create',
    status: { state: 'running', atMs, message: 'started' },
  };
}
