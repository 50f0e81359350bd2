/**
 * The entry point of every node: the Docker API on a unix socket for local clients, and the engine routes on a mutual
 * TLS port for other nodes. Requests for cluster state are forwarded to this node's manager.
 */
import {
  apiVersion,
  createApiServer,
  keepAliveDelayMs,
  peekJsonOf,
  StackDeployWatch,
  type ApiServer,
  type Exchange,
  type Route,
} from '#libs/docker-api';
import {
  EnxameError,
  managerOfNode,
  stackDeployPath,
  type ApiListener,
  type FaultDomains,
  type NodeConfig,
  type StackDeployReport,
} from '#libs/model';
import type { Telemetry } from '#libs/telemetry';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { createServer as createTlsServer, type Server as TlsServer } from 'node:https';
import { eventRoutes } from '../events/event-routes.js';
import type { ClusterInfo, NodeFacts } from '../system/info.js';
import { healthRoutes, type HealthSources } from './health-routes.js';
import { readMachine } from '../system/machine.js';
import { productName, productVersion } from '#libs/configuration';
import { systemRoutes } from '../system/system-routes.js';
import { ClusterForward, isClusterPath, isElsewhere, type LocalContainers } from './cluster-forward.js';
import { unsupportedRoutes } from './unsupported-routes.js';
import {
  callerOf,
  isManagerApi,
  peerOf,
  requirePeerAccess,
  type EngineIdentity,
  type KnownRoster,
  type Peer,
} from './peer.js';
import { swarmRoutes, type SwarmVerbs } from './swarm-routes.js';
import { openListener } from './listeners.js';
import { once } from 'node:events';

export interface FrontDoorOptions extends NodeFacts, HealthSources {
  /** This node's engine: containers, exec, images, volumes, private routes. */
  routes: Route[];
  /** Wraps all engine routes to record metrics. If absent, nothing is measured. */
  timing?(routes: Route[]): Route[];
  /** Further routes for other nodes: `/v2/` of the image store. */
  peerRoutes: Route[];
  local: LocalContainers;
  swarm: SwarmVerbs;
  reportStackDeploy?(report: StackDeployReport): void;

  managers(): KnownRoster;
  /** Returns the routes for local networks, which forward requests for cluster networks to the manager. */
  networkRoutes(forward: ClusterForward): Route[];
  /** This node's own events. */
  telemetry: Telemetry;
  log(error: unknown, what: string): void;
  faults: FaultDomains;
}

export interface FrontDoor {
  /** Opens the local API: the main socket, the socket for containers and any configured listeners. */
  start(): Promise<void>;
  /** Opens the engine port, or changes its certificate when it is open. */
  useIdentity(identity: EngineIdentity): Promise<void>;
  /** Closes the open connections of nodes that are no longer managers. Call it when the roster has changed. */
  closeFormerManagers(): void;
  /** Closes the engine port and its open connections. */
  closeEnginePort(): Promise<void>;
  close(): Promise<void>;
}

const clusterInfoWaitMs = 2_000;
/** Without this limit, a connection that stalls during the TLS handshake would stay open for two minutes. */
const handshakeWaitMs = 10_000;
const apiSocketMode = 0o660;

/**
 * Returns the path of the API socket for containers that bind-mount `/var/run/docker.sock`. It has its own directory.
 */
export function socketOfContainers({ runDir }: Pick<NodeConfig, 'runDir'>): string {
  return `${runDir}/api/docker.sock`;
}

export function createFrontDoor(options: FrontDoorOptions): FrontDoor {
  const { config } = options;
  const forward = new ClusterForward(config, options.status, () => identity);
  const { timing = (routes) => routes } = options;
  const engine = timing(createEngine(options, forward));
  const headers = (): Record<string, string> => ({
    'Api-Version': apiVersion,
    'Docker-Experimental': 'false',
    Ostype: 'linux',
    Server: `${productName}/${productVersion} (linux)`,
  });

  const stackDeploys = new StackDeployWatch((report) => options.reportStackDeploy?.(report));
  const localApi: ApiServer = createApiServer({
    routes: engine,
    headers,
    log: options.log,
    faults: options.faults,
    before: (exchange) => stackDeploys.observe(exchange).then(() => passToCluster(exchange)),
  });
  let identity: EngineIdentity | undefined;
  const peerAt = (connection: Duplex): Peer =>
    peerOf(connection, identity?.clusterId ?? '', options.managers().roster);
  /** Open connections that have been used with a manager's rights, with the manager's node ID. */
  const managerConnections = new Map<Duplex, string>();
  const peerApi: ApiServer = createApiServer({
    routes: [...engine, ...options.peerRoutes],
    headers,
    log: options.log,
    faults: options.faults,
    caller: (connection) => callerOf(peerAt(connection)),
    before: async (exchange) => {
      const { socket } = exchange.request;
      const peer = peerAt(socket);
      requirePeerAccess(peer, exchange.path, options.managers());
      if (peer.asManager === 'current' && !managerConnections.has(socket)) {
        managerConnections.set(socket, peer.nodeId);
        socket.once('close', () => managerConnections.delete(socket));
      }
      if (!isManagerApi(exchange.path)) return false;
      const query = exchange.query.toString();
      const path = exchange.path.slice(managerOfNode.length) + (query === '' ? '' : `?${query}`);
      await forward.passHere(exchange, path);
      return true;
    },
  });

  /** Forwards local requests that this node cannot answer. Requests from other nodes never come through here. */
  async function passToCluster(exchange: Exchange): Promise<boolean> {
    const isOwnVerb = /^\/swarm\/(init|join|leave|unlock)$/.test(exchange.path);
    const elsewhere = forward.hasManager() && isElsewhere(exchange.path, options.local);
    if (!elsewhere && (isOwnVerb || !isClusterPath(exchange.path))) return false;
    // Reject an invalid body before the container is looked up, as for local containers.
    await forward.pass(takesJson(exchange) ? (await peekJsonOf(exchange)).exchange : exchange);
    return true;
  }

  const open = (listener: ApiListener & { isShared?: boolean }): Promise<void> =>
    openListener(listener, { mode: apiSocketMode, group: config.apiGroup }, (server) =>
      localApi.attach(server),
    );

  /** Opens a socket whose path another engine, such as dockerd, may own. A failure is only logged. */
  const openShared = (listener: ApiListener): Promise<void> =>
    open({ ...listener, isShared: true }).catch((error: unknown) =>
      options.log(
        error,
        `cannot open an additional API socket; connect to the main socket ${config.apiSocket} instead`,
      ),
    );

  const sockets = new Set<Socket>();
  let peers: { server: TlsServer; address: string; port: number } | undefined;

  async function closeEnginePort(): Promise<void> {
    const server = peers?.server;
    peers = undefined;
    if (server === undefined) return;
    await new Promise<void>((resolve) => {
      server.close(() => resolve());
      server.closeAllConnections();
      // Sockets that never finished the TLS handshake are not HTTP connections, and would keep the server from closing.
      for (const socket of sockets) socket.destroy();
    });
  }

  return {
    async start() {
      await open({ kind: 'unix', path: socketOfContainers(config) });
      for (const listener of config.apiListeners ?? []) {
        if (listener.kind === 'tcp') await open(listener);
        else await openShared(listener);
      }
      // Open the main socket last, so that a client that waits for it finds the others open too.
      await open({ kind: 'unix', path: config.apiSocket });
    },
    async useIdentity(current) {
      identity = current;
      const { address, port } = current;
      const material = {
        key: current.keyPem,
        cert: current.certificatePem,
        ca: current.rootCertificatePem,
        minVersion: 'TLSv1.3' as const,
      };
      if (peers?.address === address && peers.port === port) return peers.server.setSecureContext(material);
      await closeEnginePort();
      const server = createTlsServer({
        ...material,
        requestCert: true,
        rejectUnauthorized: true,
        // A client with no input closes its side at once, but keeps reading.
        allowHalfOpen: true,
        handshakeTimeout: handshakeWaitMs,
        noDelay: true,
        keepAlive: true,
        keepAliveInitialDelay: keepAliveDelayMs,
      } as Parameters<typeof createTlsServer>[0]);
      server.on('connection', (socket: Socket) => {
        sockets.add(socket);
        socket.once('close', () => sockets.delete(socket));
      });
      peers = { server, address, port };
      peerApi.attach(server);
      await once(server.listen({ host: address, port }), 'listening');
    },
    closeFormerManagers() {
      const { managerIds } = options.managers().roster;
      for (const [connection, nodeId] of managerConnections)
        if (!managerIds.includes(nodeId)) connection.destroy();
    },
    closeEnginePort,
    async close() {
      await Promise.all([localApi.close(), peerApi.close()]);
    },
  };
}

function takesJson({ request, path }: Exchange): boolean {
  return request.method === 'POST' && /^\/(containers\/[^/]+\/(exec|update)|exec\/[^/]+\/start)$/.test(path);
}

function createEngine(options: FrontDoorOptions, forward: ClusterForward): Route[] {
  return [
    ...options.routes,
    ...systemRoutes({ ...options, machine: readMachine(), clusterInfo: () => readClusterInfo(forward) }),
    ...healthRoutes({ ...options, forward }),
    ...eventRoutes({ ...options, hasManager: () => forward.hasManager() }),
    ...options.networkRoutes(forward),
    ...swarmRoutes(options.swarm, forward),
    {
      method: 'POST',
      path: stackDeployPath,
      async handler({ query }, response) {
        const [id, stack] = [query.get('id') ?? '', query.get('stack') ?? ''];
        options.reportStackDeploy?.({ id, stack, isRunning: query.get('running') === 'true' });
        response.empty(204);
      },
    },
    ...unsupportedRoutes,
  ];
}

async function readClusterInfo(forward: ClusterForward): Promise<ClusterInfo | undefined> {
  if (!forward.hasManager()) return undefined;
  try {
    const { status, body } = await forward.read('/_enxame/info', clusterInfoWaitMs);
    return status === 200 ? (body as ClusterInfo) : undefined;
  } catch (error) {
    // `docker info` still describes the node while its manager is down.
    if (error instanceof EnxameError) return undefined;
    throw error;
  }
}
