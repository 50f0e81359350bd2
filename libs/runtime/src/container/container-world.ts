/** Dependencies that all containers of a node share. */
import type { ContainerId, FaultDomains } from '#libs/model';
import type { LauncherClient } from '../launcher/client.js';
import type { RuntimeClock } from '../options.js';
import type { ContainerState, RuntimeEvent } from '../contract.js';
import type { NetworkPlugins } from '../plugins/network-plugins.js';
import type { VolumeMounts } from '../volumes/volume-mounts.js';
import type { ContainerDisk } from './container-record.js';
import type { Fences } from './fences.js';
import type { EndedNetworks } from './network-hold.js';
import type { Node } from './node-facts.js';
import type { WriteGate } from './write-gate.js';

export interface ContainerWorld {
  stateDir: string;
  disk: ContainerDisk;
  launcher: LauncherClient;
  volumeMounts: VolumeMounts;
  networkPlugins: NetworkPlugins;
  gate: WriteGate;
  fences: Fences;
  endedNetworks: EndedNetworks;
  /** The init program for containers of external runtimes that ask for one. */
  initProgram: string;
  clock: RuntimeClock;
  node(): Node;
  /** Parent cgroup of containers that name no other. */
  cgroupParent: string;
  /** See `ContainerRuntimeOptions`. */
  routeTable?: number;
  resolverSocket: string | undefined;
  /**
   * Whether restart policies may start containers. True from the runtime's `resume` until the node begins to shut down.
   */
  mayRestart(): boolean;
  /** Finds a container whose namespaces are joined. */
  peer(id: ContainerId): ContainerState | undefined;
  emit(event: RuntimeEvent): void;
  log(error: unknown, what: string): void;
  faults: FaultDomains;
}
