import {
  heartbeatPeriodDefault,
  nanosecondsPerMillisecond,
  supportedFeatures,
  taskHistoryRetentionDefault,
  translatedIndex,
  type Change,
  type Cluster,
  type Draft,
  type Network,
  type Node,
  type NodeConfig,
  type ClusterId,
  type ClusterView,
  type NetworkId,
  type NodeId,
  joinHostPort,
} from '#libs/model';

/** The largest index that fits into overlay MAC addresses, firewall marks and conntrack zones. */
export const nodeIndexMax = 65_534;
/** Indexes start at 1, and `translatedIndex` is never assigned to a node. */
export const nodesMax = nodeIndexMax - 1;

export interface BootstrapFacts {
  clusterId: ClusterId;
  nodeId: NodeId;
  ingressNetworkId: NetworkId;
  raftId: string;
  rootCa: { certificatePem: string; keyPem: string };
  joinTokens: { worker: string; manager: string };
}

/** Returns the first entry of a cluster's log: the cluster, its first node and the ingress network. */
export function bootstrapChanges(config: NodeConfig, facts: BootstrapFacts): Change[] {
  const { membership } = config;
  if (membership.kind !== 'init')
    throw new Error(
      'internal error: tried to create a cluster on a node that is not configured to create one',
    );
  const heartbeatPeriod = membership.heartbeatPeriodMs
    ? membership.heartbeatPeriodMs * nanosecondsPerMillisecond
    : heartbeatPeriodDefault;
  const cluster: Draft<Cluster> = {
    id: facts.clusterId,
    spec: {
      Name: 'default',
      Labels: {},
      Orchestration: { TaskHistoryRetentionLimit: taskHistoryRetentionDefault },
      Raft: {
        SnapshotInterval: 10_000,
        KeepOldSnapshots: 0,
        LogEntriesForSlowFollowers: 500,
        ElectionTick: 10,
        HeartbeatTick: 1,
      },
      Dispatcher: { HeartbeatPeriod: heartbeatPeriod },
      CAConfig: { NodeCertExpiry: 90 * 24 * 3_600_000 * nanosecondsPerMillisecond },
      EncryptionConfig: { AutoLockManagers: false, DataPath: membership.encryption ?? 'auto' },
      TaskDefaults: {},
    },
    joinTokens: facts.joinTokens,
    rootCa: facts.rootCa,
    addressPools: membership.addressPools,
    subnetSize: membership.subnetSize,
    dataPathPort: membership.dataPathPort,
  };
  const node: Draft<Node> = {
    ...newNode({
      id: facts.nodeId,
      index: 1,
      role: 'manager',
      hostname: config.nodeName,
      address: config.address,
      availability: 'active',
      features: supportedFeatures,
    }),
    manager: {
      raftId: facts.raftId,
      address: joinHostPort(config.address, config.clusterPort),
      reachability: 'reachable',
    },
  };
  const ingress: Draft<Network> = {
    id: facts.ingressNetworkId,
    spec: { Name: 'ingress', Labels: {}, Driver: 'overlay', Ingress: true },
    blocks: {},
  };
  return [
    { op: 'put', table: 'clusters', object: cluster },
    { op: 'put', table: 'nodes', object: node },
    { op: 'put', table: 'networks', object: ingress },
  ];
}

export interface NewNodeFacts {
  id: NodeId;
  index: number;
  role: 'worker' | 'manager';
  hostname: string;
  address: string;
  availability: 'active' | 'pause' | 'drain';
  features?: readonly string[];
  /** Needed before the node's first session, because other managers may be reachable only over encrypted links. */
  link?: { linkKey: string; enginePort: number; linksNodes: true };
  /** The router that the node is behind. */
  site?: string;
}

/** Returns a node's initial record, before its agent has reported anything. */
export function newNode(options: NewNodeFacts): Draft<Node> {
  return {
    id: options.id,
    spec: { Labels: {}, Role: options.role, Availability: options.availability },
    index: options.index,
    description: {
      hostname: options.hostname,
      platform: { os: '', architecture: '' },
      resources: { nanoCpus: 0, memoryBytes: 0 },
      engine: { version: '', labels: {} },
      ...(options.features?.length ? { features: [...options.features] } : {}),
    },
    status: {
      state: 'unknown',
      message: 'the node has not registered yet',
      address: options.address,
      ...options.link,
      ...(options.site === undefined ? {} : { site: options.site }),
    },
  };
}

/** Yields the unused node indexes, smallest first. */
export function* freeNodeIndexes(view: Pick<ClusterView, 'nodes'>): Generator<number, void> {
  const taken = new Set<number>();
  for (const node of view.nodes.all()) taken.add(node.index);
  for (let index = 1; index <= nodeIndexMax; index++) {
    if (!taken.has(index) && index !== translatedIndex) yield index;
  }
}
