import type { FaultDomains } from '#libs/model';
import type { LauncherClientOptions } from './launcher/start-launcher.js';
import type { NodePlugins } from './plugins/node-plugins.js';
import type { UserNamespace } from './sandbox/user-namespace.js';

export interface ContainerRuntimeOptions {
  /** Folder of this node's containers and volumes: all that must outlive the processes. */
  stateDir: string;
  /** Short path for sockets. */
  runDir: string;
  /** `/enxame/<cluster>/<node>`: below each cgroup v1 controller, or below the cgroup2 mount. */
  cgroupParent: string;
  /** Routing table for IPv4 routes to containers, which only their own packets look into. Absent: the main one. */
  routeTable?: number;
  /** The C program; those that it needs lie beside it. */
  launcherPath: string;
  /** Wraps the command line that starts the launcher. */
  launcherCommandPrefix?: LauncherClientOptions['commandPrefix'];
  /** User namespace of containers that ask for none: `own`: ids of each its own. Absent: the node's users. */
  userNamespace?: UserNamespace | 'own';
  /** The ids for containers that have their own. Absent: high ones that systems give to nobody. */
  userPool?: UserNamespace;
  /** Where shims bring questions for names. Absent: containers have no names but those in their files. */
  resolverSocket?: string;
  /** Descriptor for the launcher's messages. Default: the file `launcher.log` of `stateDir`. */
  launcherOutput?: number;
  /** Whom containers on networks of plugins, and with their volumes, depend on. Absent: those beside the node. */
  plugins?: NodePlugins;
  clock: RuntimeClock;
  /** For errors that no caller waits for. */
  log?: (error: unknown, what: string) => void;
  /** Every container gets a domain. Default: a fault ends the process. */
  faults?: FaultDomains;
}

/** Time and timers, as arguments. `setTimeout` returns the way to take it back. */
export interface RuntimeClock {
  nowMs(): number;
  setTimeout(callback: () => void, delayMs: number): () => void;
}
