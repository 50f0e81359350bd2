/**
 * The configuration that a node's processes start with: one JSON file, written once by the program that sets up the
 * node.
 */
import type { ErrorCode } from './errors.js';
import type { TrafficEncryption } from './traffic-encryption.js';
import type { PublicApiConfig } from './public-api.js';

/** As `proxies` of daemon.json. */
export interface ProxySettings {
  /** The proxy for HTTP requests: `http://user:password@proxy:3128`. */
  httpProxy?: string;
  httpsProxy?: string;
  /** `10.0.0.0/8,.corp.example,registry:5000`, or `*`. */
  noProxy?: string;
}

/** An additional listener for a node's Docker API. */
export type ApiListener =
  | { kind: 'unix'; path: string }
  | { kind: 'tcp'; address: string; port: number; tls?: ApiTls };

/** Paths of PEM files. */
export interface ApiTls {
  certificate: string;
  key: string;
  /** If set, only clients with a certificate from this CA are accepted. */
  clientAuthority?: string;
}

/** The administrator's overrides of the defaults for a node's local networks. */
export interface OwnNetworkDefaults {
  /** The node's address in `bridge`, with the length of the subnet: 172.17.0.1/16 */
  bridgeAddress?: string;
  /** Containers on `bridge` also get IPv6, from this subnet or from one that the node chooses. */
  bridgeIpv6?: { subnet?: string };
  /** The node has no `bridge` network. Containers that name no other network get only a loopback interface. */
  hasNoBridge?: true;
  /** The MTU of containers on `bridge`. */
  bridgeMtu?: number;
  /** Containers on `bridge` may not talk to each other. */
  isBridgeClosed?: boolean;
  /** The pools that subnets are allocated from, each with the prefix length of its subnets. */
  addressPools?: { base: string; size: number }[];
  /** Defaults for `network create -o`, by driver. */
  driverOptions?: Record<string, Record<string, string>>;
}

/** Limits on transfers between the node and registries. Absent fields use the image store's defaults. */
export interface TransferLimits {
  downloadsMax?: number;
  uploadsMax?: number;
  attemptsMax?: number;
}

export interface NodeConfig {
  clusterName: string;
  /** Also the hostname the cluster shows: `node-1`. */
  nodeName: string;
  /** `/var/lib/enxame/<cluster>/<node>`: all state that must outlive the processes. */
  stateDir: string;
  /**
   * `/run/enxame/<cluster>/<node>`: sockets and pid files. Kept short, because socket paths are limited to 107 bytes.
   */
  runDir: string;
  /** `/run/enxame/<cluster>/<node>.sock`: the node's Docker API. */
  apiSocket: string;
  /**
   * The name or ID of the group that may use the API's unix sockets. Defaults to root's group, also if the group does
   * not exist.
   */
  apiGroup?: string;
  apiListeners?: ApiListener[];
  /** Where a manager accepts API tokens. */
  publicApi?: PublicApiConfig;
  /** Addresses on which the HTTP gateway listens. Absent: all of the machine's. */
  gatewayAddresses?: string[];
  /** The gateway's sockets have ports this much above 80 and 443, which something else redirects to them. */
  gatewayPortOffset?: number;
  /** `<runDir>/manager.sock`: the manager process's private HTTP socket. */
  managerSocket: string;
  /** Underlay IPv4 address the other nodes reach this one at. */
  address: string;
  /** `address` is the machine's address at the agent's start, and the node switches when the machine gets a new one. */
  followsMachine?: boolean;
  /** The address that other nodes send overlay traffic to. Defaults to `address`. */
  dataPathAddress?: string;
  /** gRPC port of a manager and engine port of every node, both with mutual TLS. */
  clusterPort: number;
  enginePort: number;
  /**
   * How the node gets into a cluster on its first start. Ignored once its state directory records its membership. With
   * `none` it serves containers and images, and waits for `docker swarm init` or `join`.
   */
  membership:
    | { kind: 'none' }
    | {
        kind: 'init';
        addressPools: string[];
        subnetSize: number;
        dataPathPort: number;
        heartbeatPeriodMs?: number;
        /** Defaults to `auto`. */
        encryption?: TrafficEncryption;
      }
    | {
        kind: 'join';
        token: string;
        remoteAddresses: string[];
        availability?: 'active' | 'pause' | 'drain';
      };
  /** At its next start the manager continues as the only manager, keeping everything in its log. */
  forceNewCluster?: boolean;
  /** Below each cgroup v1 controller, or below the cgroup2 mount: `/enxame/<cluster>/<node>`. */
  cgroupParent: string;
  network: {
    /** Used in the names of this node's kernel objects: at most 8 characters of `[a-z0-9]`. */
    tag: string;
    linkLocalGateway: string;
    markBase: number;
    /**
     * CIDRs that the machine reaches through its default route. The machine's own programs are never routed to an
     * overlay subnet that overlaps them. Defaults to the private ranges (RFC 1918, 6598) that contain the machine's own
     * addresses.
     */
    siteNetworks?: string[];
    /**
     * Set on the first node of a local cluster, which shares the network namespace of the machine's own node. A port that
     * both publish goes to the machine's node, except at `address`. With `private`, the ports are not published at the
     * machine's other addresses either, except for IPv4 loopback.
     */
    guest?: 'public' | 'private';
    own?: OwnNetworkDefaults;
  };
  /** Engine labels such as `disk=ssd`, which constraints can refer to. */
  labels?: string[];
  /** Resources such as `gpu=UUID1` or `ssd=3`, which services reserve with `--generic-resource`. */
  genericResources?: string[];
  /** Defaults for the `HostConfig` of new containers. */
  containerDefaults?: Record<string, unknown>;
  /** The address that ports are published on if they specify none. */
  publishAddress?: string;
  /**
   * Registries for which any certificate is accepted, and HTTP is used if HTTPS is unavailable: `host`, `host:port` or
   * a CIDR. Those on loopback are always included.
   */
  insecureRegistries: string[];
  /** Mirrors that are tried before Docker Hub: `https://host`, `http://host:5000/path`. */
  registryMirrors?: string[];
  transfers?: TransferLimits;
  /** The directories with CDI files. */
  deviceDirectories?: string[];
  /** The programs of external OCI runtimes, by name. A program without a path is searched for. */
  runtimes?: Record<string, string>;
  /** The longest that a container may take to stop when the node shuts down with all its containers. */
  shutdownTimeoutMs?: number;
  /** The `host:port` that serves the node's Prometheus metrics. If absent, they are not served. */
  metricsAddress?: string;
  /** Proxies for outgoing requests. Absent fields are taken from HTTP_PROXY, HTTPS_PROXY and NO_PROXY. */
  proxies?: ProxySettings;
  /**
   * Maps the containers' users to these users of the node, like dockerd's `userns-remap`: `default`, `user`,
   * `user:group`, or a range of IDs such as `300000-365535`. With `auto` each container gets its own range. If absent,
   * IDs are not remapped.
   */
  usernsRemap?: string;
  /**
   * The pool for containers that get their own ID range, in the same syntax. Defaults to the ranges of the user
   * `containers` in /etc/subuid and /etc/subgid or, without that user, to high IDs that systems do not assign.
   */
  usernsPool?: string;
  /** Limits of the build cache, applied in order. Defaults to `defaultBuildCacheLimits`. */
  buildCache?: BuildCacheLimit[];
  /** The encryption of traffic between nodes, for a cluster that this node initializes. Defaults to `auto`. */
  encryption?: TrafficEncryption;
  /** The disk usage, in percent, above which unused task images are removed. Defaults to 85. */
  imageCleanupThreshold?: number;
  /** `redis://...`. If absent, telemetry stays in the process. */
  telemetryUrl?: string;
  logLevel: 'debug' | 'info' | 'warn' | 'error';
}

/**
 * Like the options of `docker builder prune`: entries that match the filters are removed, least recently used first,
 * until these sizes are met.
 */
export interface BuildCacheLimit {
  filters: Record<string, string[]>;
  reservedBytes?: number;
  usedBytesMax?: number;
  freeBytesMin?: number;
  /** The fraction of its disk that the cache may use. */
  shareMax?: number;
}

/** A tenth of the disk, which also holds the Raft log. */
export const defaultBuildCacheLimits: readonly BuildCacheLimit[] = [{ filters: {}, shareMax: 0.1 }];

/**
 * Returns the number of the routing table for the node's containers and their networks, which is also the firewall mark
 * of packets that use the table. The mark for another node is this number plus that node's index, which starts at 1.
 */
export function containerTable(markBase: number): number {
  return markBase;
}

/**
 * A node index that is never assigned. The firewall mark with this index identifies connections that another host or
 * container opened through a published port or a virtual address. The `plain` mark of `linkMarks` is derived from it
 * too.
 */
export const translatedIndex = 0xfff;

/**
 * Returns the mask of the bits shared by all firewall marks that this node uses. The other bits hold a node's index:
 * 16 bits if `markBase` is a multiple of 0x10000, otherwise 12, which is room for only 4,094 nodes.
 */
export function markMask(markBase: number): number {
  return markBase % 0x10000 === 0 ? 0xffff0000 : 0xfffff000;
}

/** The path on a node's engine port through which other managers reach the API of that node's manager. */
export const managerOfNode = '/_enxame/manager';
/** The path on a node's engine port at which a new leader announces itself. */
export const leaderOfNode = '/_enxame/leader';
/** The path on a manager's engine port that passes another manager's connection on to a third. */
export const relayPath = '/_enxame/relay';

/**
 * Routes on a manager's private socket for the local agent: one provides a certificate, the other the key that encrypts
 * the node's private key.
 */
export const localCertificate = '/_enxame/local-certificate';
export const localUnlockKey = '/_enxame/local-unlock-key';

/**
 * The content of a file that records why a manager process exited. The file is next to the manager's socket, and is
 * removed once a manager has started.
 */
export interface ManagerFailure {
  code: ErrorCode;
  message: string;
}

export function managerFailureFile(config: Pick<NodeConfig, 'managerSocket'>): string {
  return `${config.managerSocket}.failure`;
}

/** This file exists while the manager process waits to be unlocked. */
export function managerLockedFile(config: Pick<NodeConfig, 'managerSocket'>): string {
  return `${config.managerSocket}.locked`;
}

export const swarmLocked =
  'Swarm is encrypted and needs to be unlocked before it can be used. Please use "docker swarm unlock" to unlock it.';
