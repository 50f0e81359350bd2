/**
 * The routes of a node's own engine that tokens below `admin` may call. This is an allowlist: a route that the agent has
 * and this table lacks is for admins only. Such tokens reach only the containers of services, on any node.
 */
import { send } from '#libs/http';
import {
  createRouteTable,
  forEarlierNode,
  proxyTo,
  readJson,
  responseOf,
  type Exchange,
  type Route,
} from '#libs/docker-api';
import {
  clusterHealth,
  describeError,
  EnxameError,
  invalidArgument,
  managerLoops,
  nodeHealth,
  stackDeployPath,
  type ClusterHealth,
  type ClusterStore,
  type NodeConfig,
  type NodeId,
  type StackDeployReport,
  type Task,
} from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { json } from 'node:stream/consumers';
import { configToken, storeToken } from '../../../api/edge/providers.js';
import { EngineClient } from '../../../api/engine/engine-client.js';
import { findContainer } from '../../../api/engine/engine-proxy.js';
import { requirePermission, type RoutePermission } from '../../../api/routing/decorators.js';
import {
  forbidden,
  inScope,
  requireInScope,
  serviceOfTask,
  shownTo,
  type Access,
  type Role,
} from '../../../api/routing/index.js';
import { withPermittedLogs } from './permitted-logs.js';
import { confinedBuildQuery } from '../policy/build-rules.js';
import { Ownership } from '../policy/ownership.js';
import { requireEnterable } from '../policy/container-access.js';

type Handling =
  | 'pass'
  | 'readHealth'
  | 'listContainers'
  | 'listVolumes'
  | 'inspectContainer'
  | 'readContainer'
  | 'enterContainer'
  | 'createExec'
  | 'useExec'
  | 'readImage'
  | 'pushImage'
  | 'build';

export interface NodeRoute extends Pick<Route, 'method' | 'path'> {
  permission: RoutePermission;
  handling: Handling;
}

function route(
  method: Route['method'],
  path: string,
  role: Role,
  handling: Handling,
  scoped = true,
): NodeRoute {
  return { method, path, permission: { role, scoped }, handling };
}

export const nodeRoutes: readonly NodeRoute[] = [
  route('GET', '/_ping', 'viewer', 'pass'),
  route('GET', '/version', 'viewer', 'pass'),
  route('GET', '/info', 'viewer', 'pass'),
  // For `enxame status`, `check` and `debug loops`.
  route('GET', clusterHealth, 'viewer', 'readHealth', false),
  route('GET', nodeHealth, 'viewer', 'pass', false),
  route('GET', managerLoops, 'viewer', 'pass', false),
  route('GET', '/images/json', 'viewer', 'pass', false),
  route('GET', '/volumes', 'viewer', 'listVolumes', false),
  route('GET', '/containers/json', 'viewer', 'listContainers'),
  route('GET', '/containers/:id/json', 'viewer', 'inspectContainer'),
  route('GET', '/containers/:id/stats', 'viewer', 'readContainer'),
  route('GET', '/containers/:id/logs', 'operator', 'readContainer'),
  route('POST', '/containers/:id/attach', 'deployer', 'enterContainer'),
  route('POST', '/containers/:id/resize', 'deployer', 'enterContainer'),
  route('POST', '/containers/:id/wait', 'deployer', 'readContainer'),
  route('POST', '/containers/:id/exec', 'deployer', 'createExec'),
  route('POST', '/exec/:id/start', 'deployer', 'useExec'),
  route('POST', '/exec/:id/resize', 'deployer', 'useExec'),
  route('GET', '/exec/:id/json', 'deployer', 'useExec'),
  route('POST', '/auth', 'deployer', 'pass'),
  route('GET', '/distribution/:name+/json', 'deployer', 'readImage'),
  route('GET', '/images/:name+/json', 'deployer', 'readImage'),
  route('POST', '/images/:name+/push', 'deployer', 'pushImage'),
  route('POST', '/build', 'deployer', 'build'),
];

const table = createRouteTable(nodeRoutes);
const execsRememberedMax = 10_000;
const reportWaitMs = 2_000;

interface Call {
  exchange: Exchange;
  access: Access;
  /** The path's one parameter. */
  reference: string;
}

interface Container {
  task: Readonly<Task>;
  nodeId: NodeId;
  /** The request's path with the container's full id, so that the node acts on the container that was checked. */
  path: string;
}

@Injectable()
export class NodeRoutes {
  /** An exec may be started only with the token that created it. */
  readonly #execs = new Map<string, { nodeId: NodeId; tokenId: string | undefined }>();

  readonly #handlers: Record<Handling, (call: Call) => Promise<void>> = {
    pass: ({ exchange }) => this.passToAgent(exchange),
    readHealth: ({ exchange, access }) =>
      this.#readFromAgent<ClusterHealth>(exchange, (health) => withPermittedLogs(access, health)),
    listContainers: (call) => this.#listContainers(call),
    listVolumes: ({ exchange, access }) => this.#readFromAgent(exchange, (list) => shownTo(access, list)),
    inspectContainer: (call) => this.#inspectContainer(call),
    readContainer: async (call) => this.#passToNode(call, await this.#container(call)),
    enterContainer: async (call) => this.#passToNode(call, await this.#unprivilegedContainer(call)),
    createExec: (call) => this.#createExec(call),
    useExec: (call) => this.#useExec(call),
    readImage: ({ exchange, access, reference }) => {
      new Ownership(this.store.view(), access).requireImageUse(reference);
      return this.passToAgent(exchange);
    },
    pushImage: ({ exchange, access, reference }) => {
      new Ownership(this.store.view(), access).requireOwnImage(reference);
      return this.passToAgent(exchange);
    },
    build: ({ exchange, access }) =>
      this.passToAgent({ ...exchange, query: confinedBuildQuery(this.store.view(), access, exchange.query) }),
  };

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {}

  /** False if the table has no such route. */
  async answer(exchange: Exchange, access: Access): Promise<boolean> {
    const found = table.find(exchange.request.method ?? 'GET', exchange.path);
    if (found === undefined) return false;
    const { method, path, permission, handling } = found.route;
    requirePermission(access, permission, `${method} ${path}`);
    // The agent treats its socket's clients as root, so only routes that end in a container may upgrade to a raw
    // connection.
    if (exchange.upgrade && handling !== 'enterContainer' && handling !== 'useExec')
      throw invalidArgument(`${method} ${path} does not support the HTTP Upgrade header`);
    await this.#handlers[handling]({ exchange, access, reference: Object.values(found.params)[0] ?? '' });
    return true;
  }

  /** The agent treats the request as root's. */
  passToAgent(exchange: Exchange): Promise<void> {
    return proxyTo({ socketPath: this.config.apiSocket }, exchange, { path: urlOf(exchange) });
  }

  /** Only the agent has a session with the leader. A report that is lost is repeated or expires. */
  async reportStackDeploy({ id, stack, isRunning }: StackDeployReport): Promise<void> {
    const path = `${stackDeployPath}?${new URLSearchParams({ id, stack, running: String(isRunning) })}`;
    await send({ socketPath: this.config.apiSocket, method: 'POST', path, timeoutMs: reportWaitMs }).then(
      (answer) => answer.resume(),
      () => undefined,
    );
  }

  #passToNode({ exchange }: Call, { nodeId, path }: Pick<Container, 'nodeId' | 'path'>): Promise<void> {
    return proxyTo(this.client.target(nodeId), exchange, { path: forEarlierNode(urlOf(exchange, path)) });
  }

  async #listContainers({ exchange, access }: Call): Promise<void> {
    const view = this.store.view();
    await this.#readFromAgent<{ Id: string; Labels?: Record<string, string> }[]>(exchange, (containers) =>
      shownTo(access, containers).filter(({ Id, Labels }) => {
        const task = view.tasks.get(Labels?.['com.docker.swarm.task.id'] ?? '');
        return task?.status.container?.id === Id && inScope(access, serviceOfTask(view, task));
      }),
    );
  }

  async #readFromAgent<Body>(exchange: Exchange, filter: (body: Body) => Body): Promise<void> {
    const options = {
      socketPath: this.config.apiSocket,
      path: urlOf(exchange),
      signal: exchange.signal,
    };
    const answer = await send(options).catch((cause: unknown) => {
      throw new EnxameError('unavailable', `cannot reach this node's agent: ${describeError(cause)}`, {
        cause,
      });
    });
    const { statusCode = 502 } = answer;
    const body = await json(answer);
    responseOf(exchange).json(statusCode, statusCode === 200 ? filter(body as Body) : body);
  }

  async #container({ exchange, access, reference }: Call): Promise<Container> {
    const view = this.store.view();
    const { task, nodeId, containerId } = await findContainer(view, reference);
    requireInScope(access, 'service', serviceOfTask(view, task));
    const verb = exchange.path.slice(exchange.path.lastIndexOf('/'));
    return { task, nodeId, path: `/containers/${encodeURIComponent(containerId)}${verb}` };
  }

  async #unprivilegedContainer(call: Call): Promise<Container> {
    const container = await this.#container(call);
    requireEnterable(this.store.view(), call.access, container.task.revisionId);
    return container;
  }

  async #inspectContainer(call: Call): Promise<void> {
    const { exchange, access } = call;
    const { nodeId, path } = await this.#container(call);
    const { status, body } = await this.client.call(
      nodeId,
      'GET',
      urlOf(exchange, path),
      undefined,
      exchange.signal,
    );
    responseOf(exchange).json(status, shownTo(access, body));
  }

  async #createExec(call: Call): Promise<void> {
    const { exchange, access } = call;
    const { nodeId, path } = await this.#unprivilegedContainer(call);
    const sent = await readJson(exchange.body, exchange.request.headers['content-length']);
    // The agent, like Docker, reads field names in any case.
    if (Object.entries(sent ?? {}).some(([name, value]) => name.toLowerCase() === 'privileged' && value))
      throw forbidden(access, 'may not run a privileged exec, which would give root access to the node');
    const { status, body } = await this.client.call(
      nodeId,
      'POST',
      urlOf(exchange, path),
      sent,
      exchange.signal,
    );
    const { Id } = (body ?? {}) as { Id?: unknown };
    if (typeof Id === 'string') this.#execs.set(Id, { nodeId, tokenId: access.token?.id });
    const [oldest = ''] = this.#execs.keys();
    if (this.#execs.size > execsRememberedMax) this.#execs.delete(oldest);
    responseOf(exchange).json(status, body);
  }

  async #useExec(call: Call): Promise<void> {
    const exec = this.#execs.get(call.reference);
    if (exec === undefined || exec.tokenId !== call.access.token?.id)
      throw new EnxameError('not-found', `No such exec instance: ${call.reference}`);
    await this.#passToNode(call, { nodeId: exec.nodeId, path: call.exchange.path });
  }
}

/** Built from the parts that were checked, not from the client's own request line. */
function urlOf({ version, path: own, query }: Exchange, path = own): string {
  const text = query.toString();
  return `/v${version.join('.')}${path}${text === '' ? '' : `?${text}`}`;
}
