/**
 * `npm run bench -- gateway-changes`: failed requests among 1,000,000 through three nodes during 100 changes, with a WebSocket to
 * another service open all the time. Then, without load, the time for a new route and for a restart after `kill -9`.
 */
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestCluster } from '../../harness/cluster.js';
import { GatewayClient } from '../../harness/gateway.js';
import { changeKinds, churn, churnHost, createChurnService } from '../../harness/gateway-churn.js';
import { GatewayLoad } from '../../harness/gateway-load.js';
import { machineLoad } from '../figures.js';
import { printRecoveryTimes } from './recovery.js';

export async function benchGatewayChanges(isQuick: boolean): Promise<void> {
  const size = isQuick ? { requests: 20_000, changes: 8 } : { requests: 1_000_000, changes: 100 };
  const cluster = new TestCluster('bench-gateway');
  const gateway = new GatewayClient(cluster);
  try {
    await cluster.up();
    await cluster.loadDemo();
    await createChurnService(cluster);
    const chat = 'service create --detach --no-resolve-image --name chat --label enxame.http=chat.localhost';
    // The benchmark never drains the first node, so this task is never moved.
    await cluster.docker([...chat.split(' '), '--constraint', 'node.hostname==node-1', 'enxame/demo:1']);
    for (const host of [churnHost, 'chat.localhost']) await gateway.until(`https://${host}/`);
    await runChanges(cluster, gateway, size);
    await printRecoveryTimes(cluster, {
      service: 'chat',
      host: 'chat.localhost',
      nodes: gateway.nodes,
      rounds: isQuick ? 2 : 10,
    });
    console.log(`load ${machineLoad()}`);
  } finally {
    await cluster.end();
  }
}

async function runChanges(
  cluster: TestCluster,
  gateway: GatewayClient,
  size: { requests: number; changes: number },
): Promise<void> {
  const socket = await gateway.upgrade('chat.localhost', 2);
  // The demo closes a connection that is silent for two minutes.
  const pings = setInterval(() => socket.write('.'), 10_000);
  socket.resume();
  const addresses = gateway.nodes.map((node) => cluster.addressOf(node));
  const load = new GatewayLoad({ addresses, host: churnHost, clients: 4, pauseMs: 0 });
  const startedAtMs = performance.now();
  try {
    for (let number = 0; number < size.changes; number++) {
      // Spreads the changes over all requests.
      while (load.sent < (size.requests * number) / size.changes) await sleep(50);
      await churn(cluster, number);
      if (number % 20 === 19) console.log(`${number + 1} changes, ${load.sent} requests`);
    }
    while (load.sent < size.requests) await sleep(50);
  } finally {
    clearInterval(pings);
    await load.stop();
  }
  const { sent, failed, failures, refusedStreams, byKind } = await load.stop();
  socket.write('ping');
  const isOpen = await once(socket, 'data', { signal: AbortSignal.timeout(5_000) }).then(
    Boolean,
    () => false,
  );
  socket.destroy();
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(0);
  console.log(`\n${size.changes} changes in ${seconds} s, in turn: ${changeKinds.join(', ')}`);
  console.log(`  ${failed} failed of ${sent} TLS requests, half of them POST`);
  console.log(
    `  ${byKind.http1} kept-alive HTTP/1.1, ${byKind.http2} HTTP/2, ${byKind.new} on new connections, ${byKind.slow} slow`,
  );
  console.log(`  ${refusedStreams} HTTP/2 streams were refused unprocessed and sent again`);
  console.log(`  the WebSocket to another service ${isOpen ? 'survived' : 'was cut'}`);
  for (const failure of failures) console.log(`  ${failure}`);
  if (failed > 0 || !isOpen) process.exitCode = 1;
}
