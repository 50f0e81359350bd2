/** The start screen: the summary that is printed when a local cluster is up. */
import type { DockerNode } from '#libs/api-client';
import { demoGatewayProblem, demoHost, demoPort } from './demo.js';
import { socketClient } from './api.js';
import { readEngine } from './dev/engine-client.js';
import { stopCommandOf, type DevLayout } from './dev/layout.js';
import { columns } from './output.js';
import { createLoginLink } from './tokens/dashboard.js';

/** Marks the last line of the start screen. A detached start waits for it to know that the cluster is ready. */
export const readyMark = 'Stop it with:';

interface TaskAnswer {
  Slot: number;
  NodeID: string;
  DesiredState: string;
  Status: { State: string };
}

export async function printScreen(
  layout: DevLayout,
  options: { demo: boolean; dashboard?: boolean },
): Promise<void> {
  const socketPath = layout.nodes[0]!.config.apiSocket;
  const nodes = await readEngine<DockerNode[]>(socketPath, '/nodes');
  nodes.sort((a, b) => a.Description.Hostname.localeCompare(b.Description.Hostname, 'en', { numeric: true }));
  console.log(`\nCluster "${layout.name}" is up.\n\nNodes`);
  printTable(
    nodes.map(({ Description, Status, ManagerStatus }) => {
      const role = ManagerStatus ? (ManagerStatus.Leader ? 'manager, leader' : 'manager') : 'worker';
      return [Description.Hostname, Status.State, Status.Addr, role];
    }),
  );
  if (options.demo) await printDemo(layout, nodes);
  if (options.dashboard) {
    const { url } = await createLoginLink(socketClient(socketPath), 'admin');
    console.log(
      `\nDashboard (single-use link, valid for 10 minutes; "npx enxame dashboard" prints a new link)\n  ${url}`,
    );
  }
  console.log(`\nUse the cluster with the docker CLI\n  export DOCKER_HOST=unix://${socketPath}\n`);
  const tries = options.demo
    ? [
        ['docker service ps demo', 'see where the replicas run'],
        ['docker service scale demo=10', 'add seven replicas'],
        ['docker service update --image enxame/demo:2 demo', 'run a rolling update that drops no requests'],
      ]
    : [
        ['docker node ls', 'list the nodes'],
        ['docker load -i IMAGE.tar', 'load your own image; all nodes can use it'],
        ['docker service create --name web --publish 8080:80 IMAGE', 'create a service'],
      ];
  console.log('Try next');
  printTable(tries.map(([command, meaning]) => [command!, `# ${meaning}`]));
  const isDetached = process.env.ENXAME_DETACHED === '1';
  console.log(`\n${readyMark} ${isDetached ? '' : 'Ctrl-C, or '}${stopCommandOf(layout.name)}`);
}

/** Prints the start screen for nodes that are not in a cluster yet. */
export function printBareScreen(layout: DevLayout): void {
  console.log(`\nThe nodes of "${layout.name}" are up and not yet in a cluster.\n\nNodes`);
  printTable(layout.nodes.map(({ name, address, config }) => [name, address, `unix://${config.apiSocket}`]));
  // Node 1 of every local cluster runs in the host's network namespace, so each cluster needs its own data path port.
  const init = `docker swarm init --data-path-port ${layout.dataPathPort}`;
  console.log(`\nTry next\n  DOCKER_HOST=unix://${layout.nodes[0]!.config.apiSocket} ${init}`);
  console.log(`\n${readyMark} npx enxame dev down --name ${layout.name}`);
}

async function printDemo(layout: DevLayout, nodes: DockerNode[]): Promise<void> {
  const first = layout.nodes[0]!;
  const socketPath = first.config.apiSocket;
  const filters = encodeURIComponent('{"service":["demo"],"desired-state":["running"]}');
  const tasks = await readEngine<TaskAnswer[]>(socketPath, `/tasks?filters=${filters}`);
  const names = new Map(nodes.map((node) => [node.ID, node.Description.Hostname]));
  console.log(`\nService demo: http://localhost:${demoPort}`);
  tasks.sort((a, b) => a.Slot - b.Slot);
  printTable(
    tasks.map(({ Slot, Status, NodeID }) => [
      `demo.${Slot}`,
      Status.State,
      `on ${names.get(NodeID) ?? 'no node yet'}`,
    ]),
  );
  const problem = await demoGatewayProblem(first);
  const url = `https://${demoHost}`;
  if (problem !== undefined) return console.log(`  ${url} is not available: ${problem}`);
  const isOnLocalhost = first.config.gatewayAddresses?.includes('127.0.0.1');
  console.log(
    `\nThe demo over HTTPS: ${isOnLocalhost ? url : `curl -k --connect-to ::${first.address}: ${url}`}`,
  );
  console.log("  The certificate is signed by the cluster's own CA. To print the CA: npx enxame gateway ca");
}

function printTable(rows: string[][]): void {
  for (const line of columns(rows)) console.log(line);
}
