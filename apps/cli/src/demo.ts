/** The demo of `npm start`: loads the demo image through the Docker API and declares a service of three replicas. */
import { describeError, serviceLabels } from '#libs/model';
import { once } from 'node:events';
import { createReadStream, existsSync, readdirSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { socketClient } from './api.js';
import { readEngine, waitFor } from './dev/engine-client.js';
import type { DevNode } from './dev/layout.js';

const projectRoot = fileURLToPath(new URL('../../', import.meta.url));
const imageFolder = join(projectRoot, 'build/demo');
export const demoPort = 8080;
export const demoHost = 'demo.localhost';
const replicas = 3;
const loadTimeoutMs = 300_000;
const runningTimeoutMs = 30_000;
const gatewayTimeoutMs = 10_000;

const demoService = {
  Name: 'demo',
  Labels: { [serviceLabels.http.sites.name]: demoHost },
  TaskTemplate: {
    ContainerSpec: {
      Image: 'enxame/demo:1',
      Env: ['DEMO_SERVICE={{.Service.Name}}', 'DEMO_TASK={{.Task.Name}}', 'DEMO_NODE={{.Node.Hostname}}'],
    },
    RestartPolicy: { Condition: 'any', Delay: 0 },
  },
  Mode: { Replicated: { Replicas: replicas } },
  UpdateConfig: { Parallelism: 1, Order: 'start-first', FailureAction: 'rollback' },
  EndpointSpec: {
    Ports: [{ Protocol: 'tcp', TargetPort: 8080, PublishedPort: demoPort, PublishMode: 'ingress' }],
  },
};

/** Idempotent: a cluster whose state already holds the demo keeps it as it is. */
export async function deployDemo(socketPath: string): Promise<void> {
  const client = socketClient(socketPath);
  const found = await client.text('GET', '/services/demo');
  for (const file of demoArchives()) await loadImage(socketPath, file);
  if (found.status === 404) {
    const answer = await client.text('POST', '/services/create', { body: demoService });
    if (answer.status !== 201)
      throw new Error(`cannot create the demo service: ${answer.status} ${answer.body}`);
  }
  await waitFor('the demo service to start', runningTimeoutMs, async () => {
    const [service] = await readEngine<{ ServiceStatus: { RunningTasks: number; DesiredTasks: number } }[]>(
      socketPath,
      `/services?status=true&filters=${encodeURIComponent('{"name":["demo"]}')}`,
    );
    const status = service?.ServiceStatus;
    return status && status.RunningTasks >= status.DesiredTasks ? true : undefined;
  });
}

/** Waits for a node's gateway to accept HTTPS connections. Returns the reason if it does not. */
export async function demoGatewayProblem({ address, config }: DevNode): Promise<string | undefined> {
  const probe = async (): Promise<{ problem?: string }> => {
    const { items, problems } = await readEngine<{
      items: { hosts: string[] }[];
      problems: { message: string; servesHttps?: boolean }[];
    }>(config.apiSocket, '/enxame/v1/routes');
    if (!items.some(({ hosts }) => hosts.includes(demoHost)))
      return { problem: `no service has the label enxame.http=${demoHost}` };
    const reasons = problems.filter(({ servesHttps }) => !servesHttps).map(({ message }) => message);
    if (reasons.length > 0) return { problem: reasons.join('; ') };
    const socket = createConnection(443, address);
    await once(socket, 'connect').finally(() => socket.destroy());
    return {};
  };
  return waitFor('the gateway', gatewayTimeoutMs, probe).then(({ problem }) => problem, describeError);
}

function demoArchives(): string[] {
  if (!existsSync(imageFolder)) throw new Error(`${imageFolder} is missing; run: npm run setup`);
  return readdirSync(imageFolder)
    .filter((name) => name.endsWith('.tar'))
    .map((name) => join(imageFolder, name));
}

async function loadImage(socketPath: string, file: string): Promise<void> {
  const archive = { upload: createReadStream(file), headers: { 'content-type': 'application/x-tar' } };
  const { status, body } = await socketClient(socketPath, loadTimeoutMs).text(
    'POST',
    '/images/load?quiet=1',
    archive,
  );
  if (status !== 200 || body.includes('"error"')) throw new Error(`cannot load ${file}: ${body.trim()}`);
}
