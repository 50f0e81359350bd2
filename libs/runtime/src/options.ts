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
  /** The routing table for IPv4 routes to containers, which only their own packets use. Defaults to the main table. */
  routeTable?: number;
  /** The launcher's executable. The other programs that it needs are in the same directory. */
  launcherPath: string;
  /** Wraps the command line that starts the launcher. */
  launcherCommandPrefix?: LauncherClientOptions['commandPrefix'];
  /**
   * The default user namespace of containers. `own` gives each container its own IDs. If absent, IDs are not remapped.
   */
  userNamespace?: UserNamespace | 'own';
  /** The pool for containers that get their own IDs. Defaults to high IDs that systems do not assign. */
  userPool?: UserNamespace;
  /** The socket that shims forward DNS queries to. If absent, containers resolve names only through their own files. */
  resolverSocket?: string;
  /** Called when the launcher is killed because it hangs. The next container starts a new one. */
  launcherHung?: () => void;
  /** Descriptor for the launcher's messages. Default: the file `launcher.log` of `stateDir`. */
  launcherOutput?: number;
  /** The network and volume plugins that containers use. Defaults to the plugins found on the node's machine. */
  plugins?: NodePlugins;
  clock: RuntimeClock;
  /** For errors that no caller waits for. */
  log?: (error: unknown, what: string) => void;
  /** Gives every container a fault domain. By default a fault ends the process. */
  faults?: FaultDomains;
}

/** An injected clock. `setTimeout` returns a function that cancels the timer. */
export interface RuntimeClock {
  nowMs(): number;
  setTimeout(callback: () => void, delayMs: number): () => void;
}

export function sleepOn(clock: RuntimeClock, delayMs: number): Promise<void> {
  return new Promise((resolve) => clock.setTimeout(resolve, delayMs));
}
