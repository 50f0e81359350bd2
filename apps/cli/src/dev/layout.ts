import { publicApiPort, type NodeConfig } from '#libs/model';
import { UserError } from '../user-error.js';

/**
 * Computes the paths, addresses and device names of a local cluster from its name and index alone. Node 1 uses the
 * host's network namespace. Every other node has its own namespace, connected to one bridge by a veth pair.
 */
export interface DevClusterOptions {
  name: string;
  managers: number;
  workers: number;
  telemetryUrl?: string;
  usernsRemap?: string;
  heartbeatPeriodMs: number;
  /** The machine had a node of its own when the cluster last started. */
  isBesideNode?: boolean;
}

export interface DevNode {
  name: string;
  /** Underlay IPv4 address. */
  address: string;
  /** Absent for node 1, which lives in the machine's own namespace. */
  namespace?: string;
  /** The name of the veth pair's end that is attached to the bridge. */
  hostLink?: string;
  configFile: string;
  logFile: string;
  config: Omit<NodeConfig, 'membership'>;
}

export interface DevLayout {
  name: string;
  index: number;
  stateDir: string;
  runDir: string;
  bridge: string;
  bridgeAddress: string;
  underlaySubnet: string;
  nftTable: string;
  /**
   * The pool from which the cluster allocates subnets first, before the usual default pool. This makes it rare for
   * containers of different local clusters to have the same address.
   */
  addressPool: string;
  /** The VXLAN port for a cluster that is created now. An existing cluster keeps its own. */
  dataPathPort: number;
  /** Ports of node 1's address that the kernel redirects to the ports on which the node really listens. */
  redirects: { from: number; to: number }[];
  nodes: DevNode[];
}

export const clusterNamePattern = /^[a-z][a-z0-9-]{0,19}$/;

export function checkClusterName(name: string): void {
  if (!clusterNamePattern.test(name))
    throw new UserError(
      `--name "${name}": must start with a lowercase letter, contain only lowercase letters, digits and "-", and be at most 20 characters long`,
    );
}

export const stopCommandOf = (name: string): string =>
  name === 'dev' ? 'npm stop' : `npx enxame dev down --name ${name}`;

/**
 * Names that a local cluster cannot have, because the machine's own node uses them in the same parent directories.
 * e2e/growth.spec.ts checks this list against the code.
 */
export const takenFolders: readonly string[] = [
  'backup-cache',
  'build-cache',
  'certificates',
  'containers',
  'containers-leaving',
  'engine-id',
  'events',
  'images',
  'log-history',
  'migration',
  'network',
  'node',
  'outdated-volumes',
  'plugin-state',
  'plugins',
  'raft',
  'raft-id',
  'restore-unfinished',
  'self-test',
  'standby-rounds',
  'start-probe',
  'tasks',
  'volumes',
  'volumes-disk',
];
export const devClusterIndexMax = 15;
export const devNodesMax = 50;
export const stateRoot = '/var/lib/enxame';
export const runRoot = '/run/enxame';

export const underlayPrefix = '10.98';

/**
 * Returns the cluster's VXLAN port. It avoids those of a real node (4789, or 4799 beside a Swarm) and of stored local
 * clusters.
 */
export const dataPathPortOf = (index: number): number => 4810 + index;

const metricsPort = 9323;
/**
 * A real node opens these ports on all addresses, which fails while any socket has one of them on a single address.
 * Beside such a node, node 1 therefore listens `besideNodeOffset` higher.
 */
const wildcardPorts = [80, 443, publicApiPort, metricsPort];
const besideNodeOffset = 20_000;

const firstContainerId = 2 ** 31;
const idsPerContainer = 65_536;
const idsPerCluster = 2_047 * idsPerContainer;

/** Returns a node's range of IDs for user namespaces. The ranges of the nodes on this machine never overlap. */
function idsOf(cluster: number, position: number, nodes: number): string {
  const perNode = Math.floor(idsPerCluster / idsPerContainer / nodes) * idsPerContainer;
  const first = firstContainerId + cluster * idsPerCluster + position * perNode;
  return `${first}-${first + perNode - 1}`;
}

/**
 * Node 1 of every local cluster runs in the host's network namespace, so all kernel names and numbers depend on the
 * cluster's index: bridge, subnets, VXLAN port, packet marks and link-local gateway.
 */
export function layOutDevCluster(options: DevClusterOptions, index: number): DevLayout {
  const { name, isBesideNode } = options;
  const stateDir = `${stateRoot}/${name}`;
  const runDir = `${runRoot}/${name}`;
  const count = options.managers + options.workers;
  const underlay = `${underlayPrefix}.${index}`;
  const dataPathPort = dataPathPortOf(index);
  const nodes = Array.from({ length: count }, (_, position): DevNode => {
    const number = position + 1;
    const nodeName = `node-${number}`;
    const first = number === 1;
    const offset = first && isBesideNode ? besideNodeOffset : 0;
    const nodeState = `${stateDir}/${nodeName}`;
    return {
      name: nodeName,
      address: `${underlay}.${number}`,
      ...(first ? {} : { namespace: `enxame-${name}-${nodeName}`, hostLink: `enx${index}n${number}` }),
      configFile: `${nodeState}/config.json`,
      logFile: `${nodeState}/daemon.log`,
      config: {
        clusterName: name,
        nodeName,
        stateDir: nodeState,
        runDir: `${runDir}/${nodeName}`,
        apiSocket: `${runDir}/${nodeName}.sock`,
        managerSocket: `${runDir}/${nodeName}/manager.sock`,
        address: `${underlay}.${number}`,
        clusterPort: 2377,
        enginePort: 2378,
        // Node 1 of every local cluster shares the host's loopback address, so its port depends on the cluster's index.
        publicApi: {
          address: `${underlay}.${number}`,
          ...(offset > 0 ? { port: publicApiPort + offset } : {}),
          ...(first ? { loopbackPort: 7480 + index } : {}),
        },
        // For the same reason, only the cluster of `npm start` listens on localhost, and only if no real node may.
        ...(first
          ? {
              gatewayAddresses: [
                `${underlay}.1`,
                ...(name === 'dev' && !isBesideNode ? ['127.0.0.1', '::1'] : []),
              ],
            }
          : {}),
        ...(offset > 0 ? { gatewayPortOffset: offset } : {}),
        // Metrics are served without authentication, because only this machine can reach the underlay.
        metricsAddress: `${underlay}.${number}:${metricsPort + offset}`,
        cgroupParent: `/enxame/${name}/${nodeName}`,
        network: {
          tag: `d${index}n${number}`,
          linkLocalGateway: `169.254.1.${index + 1}`,
          markBase: (0x0e0 + index) << 20,
          // Except on node 1, the default route leads to the host, so the node's local network is only the underlay
          // subnet.
          ...(first
            ? { guest: isBesideNode ? 'private' : 'public' }
            : { siteNetworks: [`${underlay}.0/24`] }),
        },
        insecureRegistries: [`${underlay}.0/24`],
        ...(options.telemetryUrl ? { telemetryUrl: options.telemetryUrl } : {}),
        ...(options.usernsRemap ? { usernsRemap: options.usernsRemap } : {}),
        usernsPool: idsOf(index, position, count),
        logLevel: 'info',
      },
    };
  });
  return {
    name,
    index,
    stateDir,
    runDir,
    bridge: `enx${index}br`,
    bridgeAddress: `${underlay}.1`,
    underlaySubnet: `${underlay}.0/24`,
    nftTable: `enxame_dev_${index}`,
    addressPool: `10.${index * 16}.0.0/12`,
    dataPathPort,
    redirects: isBesideNode ? wildcardPorts.map((from) => ({ from, to: from + besideNodeOffset })) : [],
    nodes,
  };
}
