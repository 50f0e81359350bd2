/** Everything a node's processes are started with: one JSON file, written once by whoever makes the node. */
import type { ErrorCode } from './errors.js';
import type { TrafficEncryption } from './traffic-encryption.js';
import type { PublicApiConfig } from './public-api.js';

/** As `proxies` of daemon.json. */
export interface ProxySettings {
  /** `http://user:password@proxy:3128`, for what is asked for by http. */
  httpProxy?: string;
  httpsProxy?: string;
  /** `10.0.0.0/8,.corp.example,registry:5000`, or `*`. */
  noProxy?: string;
}

/** A further way to a node's Docker API. */
export type ApiListener =
  | { kind: 'unix'; path: string }
  | { kind: 'tcp'; address: string; port: number; tls?: ApiTls };

/** Files in PEM. */
export interface ApiTls {
  certificate: string;
  key: string;
  /** Only clients with a certificate of this authority are let in. */
  clientAuthority?: string;
}

/** Of the networks that a node has for itself, where its administrator wants other than usual ones. */
export interface OwnNetworkDefaults {
  /** The node's address in `bridge`, with the length of the subnet: 172.17.0.1/16 */
  bridgeAddress?: string;
  /** Containers on `bridge` have IPv6 as well, in this subnet or in one of the node's own. */
  bridgeIpv6?: { subnet?: string };
  /** The node has no network `bridge`: containers that name no other one get only a loopback interface. */
  hasNoBridge?: true;
  /** Of containers on `bridge`. */
  bridgeMtu?: number;
  /** Containers on `bridge` may not talk to each other. */
  isBridgeClosed?: boolean;
  /** Where subnets are taken from, and how long their prefix is. */
  addressPools?: { base: string; size: number }[];
  /** What `network create -o` sets where the request does not, by driver. */
  driverOptions?: Record<string, Record<string, string>>;
}

/** Between the node and registries. Absent: the store's own choice. */
export interface TransferLimits {
  downloadsMax?: number;
  uploadsMax?: number;
  attemptsMax?: number;
}

export interface NodeConfig {
  clusterName: string;
  /** Also the hostname the cluster shows: `node-1`. */
  nodeName: string;
  /** `/var/lib/enxame/<cluster>/<node>`: all that must outlive the processes. */
  stateDir: string;
  /** `/run/enxame/<cluster>/<node>`: sockets and pid files. Short, since socket paths end at 107 bytes. */
  runDir: string;
  /** `/run/enxame/<cluster>/<node>.sock`: the node's Docker API. */
  apiSocket: string;
  /** Name or number of the group that may use the API's unix sockets; absent, or not there: root's. */
  apiGroup?: string;
  apiListeners?: ApiListener[];
  /** Where a manager accepts API tokens. */
  publicApi?: PublicApiConfig;
  /** Addresses on which the HTTP gateway listens. Absent: all of the machine's. */
  gatewayAddresses?: string[];
  /** `<runDir>/manager.sock`: the manager process's private HTTP socket. */
  managerSocket: string;
  /** Underlay IPv4 address the other nodes reach this one at. */
  address: string;
  /** `address` is what the machine had at the agent's start, and the node goes along when it gets another. */
  followsMachine?: boolean;
  /** Where the other nodes send overlay traffic to; absent: `address`. */
  dataPathAddress?: string;
  /** gRPC port of a manager and engine port of every node, both with mutual TLS. */
  clusterPort: number;
  enginePort: number;
  /**
   * How the node comes to a cluster on its first start; ignored once its state folder says what it has become.
   * `none`: it serves containers and images, and waits for `docker swarm init` or `join`.
   */
  membership:
    | { kind: 'none' }
    | {
        kind: 'init';
        addressPools: string[];
        subnetSize: number;
        dataPathPort: number;
        heartbeatPeriodMs?: number;
        /** Absent: `auto`. */
        encryption?: TrafficEncryption;
      }
    | {
        kind: 'join';
        token: string;
        remoteAddresses: string[];
        availability?: 'active' | 'pause' | 'drain';
      };
  /** For a manager's next start: it goes on as the only one, with all that its log holds. */
  forceNewCluster?: boolean;
  /** Below each cgroup v1 controller, or below the cgroup2 mount: `/enxame/<cluster>/<node>`. */
  cgroupParent: string;
  network: {
    /** Names kernel objects on this node: at most 8 of `[a-z0-9]`. */
    tag: string;
    linkLocalGateway: string;
    markBase: number;
    /**
     * CIDRs that the machine itself reaches through its default route, where its own programs never look for containers.
     * Absent: the private addresses (RFC 1918, 6598) of its own kind.
     */
    siteNetworks?: string[];
    own?: OwnNetworkDefaults;
  };
  /** `disk=ssd`: labels of the engine, which constraints may name. */
  labels?: string[];
  /** `gpu=UUID1`, `ssd=3`: what services reserve by `--generic-resource`. */
  genericResources?: string[];
  /** HostConfig of Docker's create, for what a container does not say itself. */
  containerDefaults?: Record<string, unknown>;
  /** Where ports are published that name no address of the node. */
  publishAddress?: string;
  /** Registries spoken to over plain HTTP beside loopback: `host`, `host:port` or an IPv4 CIDR. */
  insecureRegistries: string[];
  /** `https://host`, `http://host:5000/path`: asked before Docker Hub for what is there. */
  registryMirrors?: string[];
  transfers?: TransferLimits;
  /** Programs of other OCI runtimes, by name; those without a path are looked for. */
  runtimes?: Record<string, string>;
  /** The longest that a container may take when the node goes down with all that it runs. */
  shutdownTimeoutMs?: number;
  /** Where Prometheus reads the node's metrics: `host:port`. Absent: nowhere. */
  metricsAddress?: string;
  /** The way out; what is absent is taken from HTTP_PROXY, HTTPS_PROXY and NO_PROXY. */
  proxies?: ProxySettings;
  /**
   * Users of containers are these users of the node, as dockerd's option of this name: `default`, `user`, `user:group`, or the
   * ids themselves: `300000-365535`. `auto`: each container has ids of its own. Absent: the node's own.
   */
  usernsRemap?: string;
  /**
   * The ids for containers that have their own, in the same words. Absent: those of the user `containers` in /etc/subuid and
   * /etc/subgid or, where there is none, high ones that systems give to nobody.
   */
  usernsPool?: string;
  /** Limits of the build cache, one after the other. Absent: `defaultBuildCacheLimits`. */
  buildCache?: BuildCacheLimit[];
  /** Of traffic between the nodes of a cluster that this node begins. Absent: `auto`. */
  encryption?: TrafficEncryption;
  /** Percent of the disk above which unused images of tasks are removed. Absent: 85. */
  imageCleanupThreshold?: number;
  /** `redis://...`; absent: in process. */
  telemetryUrl?: string;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

/** As `docker builder prune` has its options: what the filters name goes, the longest unused first, down to these sizes. */
export interface BuildCacheLimit {
  filters: Record<string, string[]>;
  reservedBytes?: number;
  usedBytesMax?: number;
  freeBytesMin?: number;
  /** Part of its disk that the cache may have. */
  shareMax?: number;
}

/** A tenth of the disk, which also holds the Raft log. */
export const defaultBuildCacheLimits: readonly BuildCacheLimit[] = [{ filters: {}, shareMax: 0.1 }];

/**
 * Number of the routing table that has the node's containers and their networks, and the firewall mark of packets that look
 * into it. The marks after it are those of other nodes, by their index from 1.
 */
export function containerTable(markBase: number): number {
  return markBase;
}

/** A node's mark of connections that others began with its containers, told as an index. No node has it. */
export const translatedIndex = 0xfff;

/** The bits that all marks of one node share. A base that was set by hand may leave room for 4,094 nodes alone. */
export function markMask(markBase: number): number {
  return markBase % 0x10000 === 0 ? 0xffff0000 : 0xfffff000;
}

/** On a node's engine port: the way for other managers to the API of the manager there. */
export const managerOfNode = '/_enxame/manager';
/** On a node's engine port: where a new leader tells that it leads. */
export const leaderOfNode = '/_enxame/leader';

/** On a manager's private socket, for the agent beside it: a certificate, and what the node's key is sealed with. */
export const localCertificate = '/_enxame/local-certificate';
export const localUnlockKey = '/_enxame/local-unlock-key';

/** File with the reason why a manager process ended. Beside its socket; gone when a manager has started. */
export interface ManagerFailure {
  code: ErrorCode;
  message: string;
}

export function managerFailureFile(config: Pick<NodeConfig, 'managerSocket'>): string {
  return `${config.managerSocket}.failure`;
}

/** There while the manager process waits to be unlocked. */
export function managerLockedFile(config: Pick<NodeConfig, 'managerSocket'>): string {
  return `${config.managerSocket}.locked`;
}

export const swarmLocked =
  'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';
