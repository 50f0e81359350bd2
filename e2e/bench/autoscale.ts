/** `npm run bench -- autoscale`: starting from zero, a jump in load and a steady load, with the demo image on three nodes. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  autoscalingOf,
  callFromContainer,
  createDemo,
  startCaller,
  untilAsleep,
  virtualIpOf,
} from '../harness/autoscaled.js';
import { eventually, TestCluster } from '../harness/cluster.js';
import { GatewayClient } from '../harness/gateway.js';
import { machineLoad, spread, summarize } from './figures.js';

/** Time allowed for the replica count to adjust to the new load. */
const settleMs = 12_000;

export async function benchAutoscale(isQuick: boolean): Promise<void> {
  const cluster = new TestCluster('bench-autoscale');
  const gateway = new GatewayClient(cluster);
  try {
    await cluster.up();
    await cluster.loadDemo();
    await fromContainer(cluster, isQuick ? 5 : 20);
    await fromZero(cluster, gateway, isQuick ? 5 : 20);
    await underLoad(cluster, gateway, isQuick ? 15_000 : 60_000);
    console.log(`load ${machineLoad()}`);
  } finally {
    await cluster.end();
  }
}

async function untilQuiet(cluster: TestCluster, name: string): Promise<void> {
  await untilAsleep(cluster, name);
  await sleep(300);
}

async function fromContainer(cluster: TestCluster, runs: number): Promise<void> {
  await startCaller(cluster);
  await createDemo(
    cluster,
    'api',
    ['enxame.scale=0..3', 'enxame.scale.idle=1s'],
    '--network=inner',
    '--replicas=3',
  );
  await untilQuiet(cluster, 'api');
  for (const [how, host] of Object.entries({
    name: 'api',
    'virtual IP': await virtualIpOf(cluster, 'api'),
  })) {
    const times: number[] = [];
    for (let run = 0; run < runs; run++) {
      times.push(await callFromContainer(cluster, host));
      await untilQuiet(cluster, 'api');
    }
    console.log(
      `from zero tasks to the answer, for a container that calls by ${how}, ${runs} runs: ${spread(summarize(times))} ms (aim: under 500)`,
    );
  }
  await cluster.docker(['service', 'rm', 'api']);
}

async function fromZero(cluster: TestCluster, gateway: GatewayClient, runs: number): Promise<void> {
  const url = 'https://sleepy.localhost/';
  const nodeOf = (turn: number) => ({ node: gateway.nodes[turn % gateway.nodes.length], waitMs: 70_000 });
  // Start with a replica on every node, so that each node has the image, as it would after an earlier deployment.
  await createDemo(
    cluster,
    'sleepy',
    ['enxame.http=sleepy.localhost', 'enxame.scale=0..3', 'enxame.scale.idle=1s'],
    '--replicas=3',
  );
  await gateway.until(url);
  const times: number[] = [];
  for (let run = 0; run < runs; run++) {
    await untilQuiet(cluster, 'sleepy');
    const startedAt = performance.now();
    const { status } = await gateway.send(url, nodeOf(run));
    times.push(performance.now() - startedAt);
    if (status !== 200) throw new Error(`the request that started the service got status ${status}`);
  }
  console.log(
    `from zero tasks to the answer, with the TLS handshake, ${runs} runs: ${spread(summarize(times))} ms (aim: median under 150)`,
  );

  await untilQuiet(cluster, 'sleepy');
  const answers = await Promise.allSettled(
    Array.from({ length: 500 }, (_, turn) => gateway.send(url, nodeOf(turn))),
  );
  const failed = answers.filter((answer) => answer.status === 'rejected' || answer.value.status !== 200);
  console.log(`500 requests at once to zero tasks: ${failed.length} failed (aim: 0)`);
}

async function underLoad(cluster: TestCluster, gateway: GatewayClient, steadyMs: number): Promise<void> {
  // Slow responses keep requests open, and keep the clients from spending their time on handshakes.
  const url = 'https://web.localhost/?delay=2500';
  // A short window, so that any flapping shows within the run.
  const labels = [
    'enxame.http=web.localhost',
    'enxame.scale=1..20',
    'enxame.scale.requests=10',
    'enxame.scale.down-after=10s',
  ];
  await createDemo(cluster, 'web', labels);
  await gateway.until(url);
  const counts = { sent: 0, failed: 0, isOver: false };
  const client = async (_: unknown, turn: number): Promise<void> => {
    const node = gateway.nodes[turn % gateway.nodes.length];
    while (!counts.isOver) {
      const answer = await gateway.send(url, { node }).catch(() => undefined);
      counts.sent++;
      if (answer?.status !== 200) counts.failed++;
    }
  };
  const clients = Array.from({ length: 6 }, client);
  try {
    await sleep(10_000);
    const startedAt = performance.now();
    clients.push(...Array.from({ length: 54 }, client));
    await eventually(
      'a second running task',
      60_000,
      async () => (await autoscalingOf(cluster, 'web')).runningTasks > 1,
    );
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
    console.log(`from 6 to 60 open requests: another task runs after ${seconds} s (aim: 3)`);

    await sleep(settleMs);
    const steadyFromMs = Date.now();
    await sleep(steadyMs);
    const { decisions, replicas } = await autoscalingOf(cluster, 'web');
    const changes = decisions.filter(({ time }) => Date.parse(time) > steadyFromMs);
    console.log(
      `60 open requests for ${steadyMs / 1000} s: ${changes.length} changes of the count, which is ${replicas} (aim: 0 changes)`,
    );
    for (const { from, to, reason } of changes.reverse()) console.log(`  ${from} -> ${to}: ${reason}`);
  } finally {
    counts.isOver = true;
    await Promise.all(clients);
  }
  console.log(`${counts.failed} of ${counts.sent} requests failed meanwhile`);
}
