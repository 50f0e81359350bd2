/**
 * `npm run bench -- scale`: the real manager (Raft on disk, gRPC, TLS) with simulated nodes in other processes.
 * `SCALE=100x10,1000x100,5000` sets the sizes: nodes, and tasks per node. A size without tasks measures only joining
 * and the idle cluster. A suffix, as in `6100x328:batch`, selects a workload other than `stacks`. With `MANAGERS=3`,
 * the leader has followers, which share its cores.
 */
import type { SwarmCounts } from '#libs/model';
import { setTimeout as delay } from 'node:timers/promises';
import { eventually, TestCluster } from '../../harness/cluster.js';
import { call } from '../api-call.js';
import { machineLoad, summarize } from '../figures.js';
import { askMeanwhile, loopDelays, usageOf, withDelayProbe } from './leader-process.js';
import type { Place } from './simulated-node.js';
import { placeOf, SimulatedNodes } from './simulated-nodes.js';
import { createService, firstService, serviceSpec, subnetLengthFor, workloads } from './workloads.js';

const sizesDefault = '100x10,100x200,1000x10,1000x200:batch,10000x10:batch';
const replacements = 100;
const updatedTasks = 1000;
const quietMs = 10_000;
const countsLateMsMax = 2_000;
/** A size that takes longer than this counts as out of reach. */
const waitMsMax = 22 * 60_000;

export async function benchScale(): Promise<void> {
  for (const each of (process.env['SCALE'] ?? sizesDefault).split(',')) {
    const [, nodes, tasksPerNode = 0, workload = 'stacks'] =
      /^(\d+)(?:x(\d+))?(?::(stacks|batch))?$/.exec(each.trim()) ?? [];
    if (nodes === undefined) throw new Error(`SCALE: ${each} is not like 1000, 1000x10 or 1000x10:batch`);
    await benchSize(Number(nodes), Number(tasksPerNode), workload as keyof typeof workloads);
  }
}

async function benchSize(
  nodeCount: number,
  tasksPerNode: number,
  workload: keyof typeof workloads,
): Promise<void> {
  const cluster = new TestCluster('bench-scale', 0, Number(process.env['MANAGERS'] ?? 1));
  const nodes = new SimulatedNodes();
  const taskCount = nodeCount * tasksPerNode;
  const delaysFile = `${cluster.stateDir}/delays.json`;
  const pausedAgents: number[] = [];
  try {
    await withDelayProbe(delaysFile, () => cluster.up(['--bare']));
    const place = await formCluster(cluster, subnetLengthFor(taskCount));
    // Pause the real agents, which would otherwise set up routes to the simulated nodes. A killed agent would be
    // restarted.
    for (let node = 1; node <= cluster.managers; node++) pausedAgents.push(cluster.agentPid(node));
    for (const agent of pausedAgents) process.kill(agent, 'SIGSTOP');
    const socket = `/run/enxame/${cluster.name}/node-1/manager.sock`;
    const pid = cluster.managerPid(1);
    const say = (what: string, value: string): void =>
      console.log(`${workload}, ${nodeCount} nodes x ${tasksPerNode} tasks: ${what}: ${value}`);

    const alone = usageOf(pid).processorSeconds;
    const joining = await timed(() => nodes.join(place, nodeCount, waitMsMax));
    const joinMs = ((usageOf(pid).processorSeconds - alone) * 1000) / nodeCount;
    say(
      'all joined',
      `${seconds(joining)}, ${rate(nodeCount, joining)}/s, ${joinMs.toFixed(1)} ms of the leader's processor time each`,
    );
    await sayRest(say, pid, 'heartbeats alone');
    if (tasksPerNode === 0) return;

    await loopDelays(pid, delaysFile);
    const nodesFrom = nodes.processorSeconds;
    const asked = askMeanwhile(socket, servicesNamed(firstService));
    const from = usageOf(pid);
    const before = nodes.counts;
    const placing = await timed(async () => {
      await workloads[workload](socket, taskCount);
      await nodes.until('all tasks run', waitMsMax, ({ running }) => running >= taskCount);
      const counts = () => call<SwarmCounts>(socket, 'GET', '/_enxame/counts');
      await eventually(
        'their statuses',
        waitMsMax,
        async () => ((await counts()).tasks['running'] ?? 0) >= taskCount,
      );
    });
    const { processorSeconds, residentMegabytes } = usageOf(pid);
    say('all tasks run', `${seconds(placing)}, ${rate(taskCount, placing)}/s`);
    say('placements/s, first and last tenth', placementRates(nodes, taskCount).join(' and '));
    const spent = processorSeconds - from.processorSeconds;
    say('leader', `${spent.toFixed(1)} s of processor time, ${residentMegabytes.toFixed(0)} MB`);
    say('simulated nodes', `${(nodes.processorSeconds - nodesFrom).toFixed(1)} s of processor time`);
    say('event loop delay, median, p99 and longest', `${(await loopDelays(pid, delaysFile)).join(', ')} ms`);
    const { messages, bytes } = nodes.counts;
    const megabytes = ((bytes - before.bytes) / 1e6).toFixed(0);
    say('told to nodes', `${messages - before.messages} messages, ${megabytes} MB`);
    const answers = summarize(await asked.end());
    say('API meanwhile, median and p99', `${answers.median.toFixed(1)} and ${answers.p99.toFixed(1)} ms`);

    nodes.watch(true);
    const times: number[] = [];
    for (let i = 0; i < replacements; i++) times.push(await nodes.replacement(30_000));
    nodes.watch(false);
    const replacing = summarize(times);
    say('one task replaced, median and p99', `${replacing.median} and ${replacing.p99} ms`);

    // Counts arrive with a delay. Wait for them, or the replacements above would be mistaken for those of the lost
    // tasks.
    await delay(countsLateMsMax);
    const placedBefore = nodes.counts.placed;
    const tasksLost = await nodes.killNode();
    const moving = await timed(() =>
      nodes.until('the lost tasks elsewhere', 120_000, ({ placed }) => placed >= placedBefore + tasksLost),
    );
    say(`${tasksLost} tasks of a silent node elsewhere`, seconds(moving));
    say('an update of 1,000 tasks, 100 at a time', seconds(await update(socket)));
    await sayRest(say, pid, 'at rest');
    if (nodes.lost > 0) say('sessions lost', String(nodes.lost));
    console.log(`load ${machineLoad()}\n`);
  } finally {
    await nodes.stop();
    for (const agent of pausedAgents) process.kill(agent, 'SIGCONT');
    await cluster.end();
  }
}

async function sayRest(say: (what: string, value: string) => void, pid: number, when: string): Promise<void> {
  const before = usageOf(pid);
  await delay(quietMs);
  const after = usageOf(pid);
  const share = (after.processorSeconds - before.processorSeconds) / (quietMs / 1000);
  say(`leader, ${when}`, `${(share * 100).toFixed(0)} % of a core, ${after.residentMegabytes.toFixed(0)} MB`);
}

/** Forms the cluster with the first manager as leader. All managers are drained, so that they get no tasks. */
async function formCluster(cluster: TestCluster, subnetLength: number): Promise<Place> {
  const pool = ['--default-addr-pool', '10.0.0.0/8', '--default-addr-pool-mask-length', String(subnetLength)];
  await cluster.docker(['swarm', 'init', '--availability', 'drain', ...pool]);
  const place = await placeOf(cluster);
  const token = (await cluster.docker(['swarm', 'join-token', '-q', 'manager'])).trim();
  for (let node = 2; node <= cluster.managers; node++)
    await cluster.docker(['swarm', 'join', '--availability', 'drain', '--token', token, place.target], {
      node,
    });
  return place;
}

async function update(socket: string): Promise<number> {
  const path = '/services/updated';
  const read = () =>
    call<{ Version: { Index: number }; UpdateStatus?: { State: string } }>(socket, 'GET', path);
  const running = async () => {
    const services = await call<{ ServiceStatus: { RunningTasks: number } }[]>(
      socket,
      'GET',
      `${servicesNamed('updated')}&status=true`,
    );
    return services[0]?.ServiceStatus.RunningTasks === updatedTasks;
  };
  await call(socket, 'POST', '/networks/create', {
    Name: 'updated',
    Driver: 'overlay',
    IPAM: { Config: [{ Subnet: '172.20.0.0/16' }] },
  });
  const service = { name: 'updated', replicas: updatedTasks, network: 'updated' };
  await createService(socket, service);
  await eventually('1,000 tasks', 120_000, running);
  const { Version } = await read();
  const spec = serviceSpec(service, 1);
  return timed(async () => {
    await call(socket, 'POST', `${path}/update?version=${Version.Index}`, spec);
    await eventually('the update', 300_000, async () => (await read()).UpdateStatus?.State === 'completed');
  });
}

function servicesNamed(name: string): string {
  return `/services?filters=${encodeURIComponent(JSON.stringify({ name: [name] }))}`;
}

function placementRates(nodes: SimulatedNodes, taskCount: number): number[] {
  const at = (share: number): number =>
    nodes.history.find(({ placed }) => placed >= share * taskCount)?.atMs ?? Number.NaN;
  const tenth = (from: number): number =>
    Math.round(taskCount / 10 / ((at(from + 0.1) - at(from === 0 ? 1 / taskCount : from)) / 1000));
  return [tenth(0), tenth(0.9)];
}

async function timed(action: () => Promise<unknown>): Promise<number> {
  const startedAt = performance.now();
  await action();
  return performance.now() - startedAt;
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;
const rate = (count: number, ms: number): string => Math.round(count / (ms / 1000)).toString();
