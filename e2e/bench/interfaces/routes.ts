/** Times API routes. Those that read are called directly, and those that write are timed while commands use them. */
import 'reflect-metadata';
import { createRouteTable } from '#libs/docker-api';
import { once } from 'node:events';
import { createServer, request, type IncomingMessage, type Server } from 'node:http';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { nodeRoutes } from '../../../apps/manager/src/access/tokens/https/node-routes.js';
import { privatePrefix, routesOf } from '../../../apps/manager/src/api/routing/declarations.js';
import { AppModule } from '../../../apps/manager/src/app.module.js';
import type { TestCluster } from '../../harness/cluster.js';
import type { Timings } from './timings.js';

const nameOf = ({ method, path }: { method: string; path: string }): string => `${method} ${path}`;
const routes = new Map(
  [...routesOf(AppModule), ...nodeRoutes]
    .filter(({ path }) => !path.startsWith(privatePrefix))
    .map(({ method, path }) => [nameOf({ method, path }), { method, path }]),
);
const table = createRouteTable([...routes.values()]);

export const routeNames = [...routes.keys()];

/** These stream without end, or ask a registry. */
const notCalled = ['/enxame/v1/changes', '/distribution/:name+/json', '/containers/:id/stats'];

const queries: Record<string, string> = {
  '/events': 'since=0&until=1',
  '/services': 'status=true',
  '/enxame/v1/cron/next': 'expression=@daily',
  '/services/:id/logs': 'stdout=1',
  '/tasks/:id/logs': 'stdout=1',
  '/containers/:id/logs': 'stdout=1',
};

export async function timeReadingRoutes(cluster: TestCluster, timings: Timings): Promise<void> {
  const [task] = await cluster.allRunning('shop_db', 1);
  const rollout = await cluster.ask<{ record: { id: string } }>(
    1,
    'GET',
    '/enxame/v1/services/bulk_s0/rollout',
  );
  // The value of a parameter, by the segment before it.
  const values: Record<string, string | undefined> = {
    containers: task!.Status.ContainerStatus?.ContainerID,
    cron: 'shop_report',
    deployments: '50',
    destinations: 'ops',
    hours: new Date().toISOString().slice(0, 13),
    images: 'enxame/demo:1',
    logs: 'bulk',
    networks: 'bulk_n0',
    nodes: task!.NodeID,
    rollouts: rollout.body.record.id,
    services: 'bulk_s0',
    stacks: 'bulk',
    tasks: task!.ID,
    volumes: 'shop_db',
  };
  for (const [name, { method, path }] of routes) {
    if (method !== 'GET' || notCalled.includes(path)) continue;
    const filled = path.replaceAll(
      /([^/]+)\/:[^/]+/g,
      (_all, kind: string) => `${kind}/${values[kind] ?? 'none'}`,
    );
    await timings.repeat(name, async () => {
      const call = request({ socketPath: cluster.socket, path: `${filled}?${queries[path] ?? ''}` }).end();
      const [response] = (await once(call, 'response')) as [IncomingMessage];
      const bytes = (await buffer(response)).length;
      return { bytes, failure: response.statusCode! < 400 ? undefined : `status ${response.statusCode}` };
    });
  }
}

/** Listens on `socket`, passes every request to the cluster, and records the time of those that are not GET requests. */
export async function timeWritingRoutes(
  cluster: TestCluster,
  socket: string,
  timings: Timings,
): Promise<Server> {
  const server = createServer((incoming, outgoing) => {
    const { method = '', url: path = '', headers } = incoming;
    const route = table.find(method, path.replace(/^\/v[\d.]+|\?.*/g, ''))?.route;
    const startedAt = performance.now();
    const call = request({ socketPath: cluster.socket, method, path, headers }, (response) => {
      let bytes = 0;
      outgoing.writeHead(response.statusCode!, response.headers).flushHeaders();
      response.on('data', (chunk: Buffer) => (bytes += chunk.length)).pipe(outgoing);
      response.on('end', () => {
        if (route && method !== 'GET')
          timings.add(nameOf(route), { ms: performance.now() - startedAt, bytes });
      });
    });
    incoming.pipe(call.on('error', () => outgoing.destroy()));
    outgoing.on('close', () => call.destroy());
  });
  server.on('upgrade', ({ method, url, headers }, client, head) => {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
    const node = connect({ path: cluster.socket, allowHalfOpen: true }).on('error', () => client.destroy());
    node.write(`${method} ${url} HTTP/1.1\r\n${lines.join('')}\r\n`);
    node.write(head);
    client
      .on('error', () => node.destroy())
      .pipe(node)
      .pipe(client);
  });
  await once(server.listen(socket), 'listening');
  return server;
}
