import type { ImageStore } from '#libs/images';
import type { ContainerId } from '#libs/model';
import type { ContainerRuntime, NodePlugins, VolumeStore } from '#libs/runtime';
import type { ClusterAccess } from '../../node/cluster-access.js';
import type { ContainerNetworks } from '../networks/container-networks.js';
import type { ExecTable } from './exec-table.js';
import type { Notify } from '../events/notices.js';
import type { EnginePlaces } from './request/docker-paths.js';
import type { NodeDefaults } from './request/node-defaults.js';

/** Dependencies of the container, exec and volume routes of a node. */
export interface ContainerRouteDependencies extends EnginePlaces {
  runtime: ContainerRuntime;
  /** The parts of the node's configuration that apply to containers. */
  node?: NodeDefaults;
  images: Pick<ImageStore, 'childrenOf' | 'find' | 'rootLayers' | 'list' | 'work' | 'tag'>;
  volumes: VolumeStore;
  plugins: Pick<NodePlugins, 'logs'>;
  execs: ExecTable;
  /** Connects containers to networks. If absent, only the networks `none` and `host` are available. */
  networks?: ContainerNetworks;
  /** Tells prunes what the cluster's services still need. */
  cluster?: Pick<ClusterAccess, 'runs' | 'neededVolumes' | 'isAlone'>;
  standbys?: { keepAll(): Promise<void> };
  notify: Notify;
  /** Resolves when the log driver has received a container's last lines, or is not accepting them. */
  logSent?(id: ContainerId): Promise<void>;
  nowMs(): number;
  log(error: unknown, what: string): void;
}
