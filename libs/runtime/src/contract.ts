/**
 * The contract between an agent and the container runtime. Enxame's own launcher and shim implement it, and any OCI
 * runtime binary can too. Everything here is fully resolved plain data: names are looked up and defaults are filled in.
 */
import type { ContainerId, ContainerInterface, EnxameError } from '#libs/model';
import type { Readable, Writable } from 'node:stream';
import type { CgroupUsage } from './cgroup/usage.js';
import type { UsageCounters } from './cgroup/usage-counters.js';
import type { PropagationWord } from './launcher/launch-plan.js';
import type { MountFlag } from './launcher/mount-flags.js';
import type { OwnUsers } from './sandbox/own-users.js';
import type { UserNamespace } from './sandbox/user-namespace.js';

export interface ContainerConfig {
  id: ContainerId;
  /** Without the leading slash. Unique on the node. */
  name: string;
  labels: Record<string, string>;
  createdAtMs: number;
  image: { id: string; reference: string };
  /** Unpacked layer folders on this node, topmost first: the overlay's lower dirs. */
  rootLayers: string[];
  /** Full argv: entrypoint and command joined. */
  argv: string[];
  env: string[];
  workdir: string;
  /** `""`, `user`, `uid`, `user:group`, `uid:gid`: looked up in the container's own passwd and group files. */
  user: string;
  groups: string[];
  hostname: string;
  domainName?: string;
  tty: boolean;
  openStdin: boolean;
  stopSignal: string;
  stopGraceMs: number;
  readOnlyRootfs: boolean;
  init: boolean;
  mounts: ContainerMount[];
  resources: ContainerResources;
  security: ContainerSecurity;
  network: ContainerNetwork;
  /** By default the container has its own namespace of each kind. */
  namespaces?: ContainerNamespaces;
  /** Chosen by the runtime when the container is created. If absent, IDs are not remapped. */
  userNamespace?: UserNamespace;
  /** The node's devices that the container may use in addition to the default ones. */
  devices?: ContainerDevice[];
  /** The names of CDI devices, such as `nvidia.com/gpu=0`. */
  cdiDevices?: string[];
  /** For all of its processes. The default is 022. */
  umask?: number;
  /** `c 1:3 rwm` lines of Docker's DeviceCgroupRules. */
  deviceRules?: string[];
  /** The parent cgroup, as `/a/b` from the hierarchy's root. Defaults to the parent of all containers. */
  cgroupParent?: string;
  /** The name of an external OCI runtime on the node. Defaults to Enxame's own runtime. */
  runtime?: string;
  /** Absent: no restarts. */
  restart?: RestartPolicy;
  /** Absent or test `NONE`: no health check. Durations in milliseconds. */
  health?: ContainerHealth;
  /** `none`: output goes to attached clients only. */
  log: { driver?: 'file' | 'none'; fileBytesMax: number; filesMax: number };
  oomScoreAdj: number;
  ulimits: { name: string; soft: number; hard: number }[];
  sysctls: Record<string, string>;
  /** 0: no /dev/shm. */
  shmBytes: number;
  /**
   * The container runs one of the node's plugins. It appears in no container list, lookup or event, and writes directly
   * to its only layer instead of to an upper directory.
   */
  isPlugin?: true;
  /** The body that Docker's API shows in inspect, kept verbatim for round trips. */
  inspect?: { config?: unknown; hostConfig?: unknown };
}

export interface RestartPolicy {
  name: 'no' | 'always' | 'unless-stopped' | 'on-failure';
  /** For `on-failure`; 0: no limit. */
  retriesMax: number;
}

/** `host` is the node's namespace. A container ID is the namespace of that container, which must be running. */
export type NamespaceMode = 'private' | 'host' | { container: ContainerId };

export interface ContainerNamespaces {
  pid?: NamespaceMode;
  ipc?: NamespaceMode;
  uts?: 'private' | 'host';
  cgroup?: 'private' | 'host';
  /**
   * `host` turns off remapping, even if the node remaps by default. With `OwnUsers`, the container gets IDs that no
   * other container has.
   */
  user?: 'host' | OwnUsers;
  /**
   * Uses another container's network, and overrides `network.mode`. If that container did not exist when this one was
   * created, `container` holds its name instead of its ID until the first start.
   */
  network?: { container: ContainerId };
}

export interface ContainerDevice {
  /** Inside the container. */
  path: string;
  type: 'character' | 'block' | 'fifo';
  major: number;
  minor: number;
  mode: number;
  uid: number;
  gid: number;
  /** Any of `r`, `w` and `m`(knod). */
  access: string;
}

export type ContainerMount =
  | {
      type: 'bind';
      source: string;
      /** The volumes whose directories contain `source`. The runtime sets it. */
      inVolumes?: string[];
      target: string;
      readOnly: boolean;
      propagation?: string;
      recursive: boolean;
      /** Submounts stay writable. */
      readOnlyAlone?: boolean;
      /** Creates the source if it is missing, as `-v` does. */
      createSource?: boolean;
      /** In a user namespace, files belong to the container's users with the same IDs as on disk, as in volumes. */
      diskIds?: boolean;
      /** The mode as given to `-v`, for inspect. */
      mode?: string;
      /** The source as it was requested, for inspect. Set if the node uses another path. */
      shown?: string;
      /** The source is a socket in its own directory, and its server recreates it at each start. */
      isRemade?: boolean;
    }
  | {
      type: 'volume';
      name: string;
      /** Folder of the volume. */
      source: string;
      /** As for a bind mount, if the volume's options bind a path in another volume. */
      inVolumes?: string[];
      /** Below `source`, resolved without leaving it. */
      subpath?: string;
      target: string;
      readOnly: boolean;
      copyUp: boolean;
      propagation?: string;
      mode?: string;
      /** The volume's plugin. Absent if the node manages the volume itself. */
      driver?: string;
      /** Mounted over the folder on the node while a container uses it. */
      filesystem?: { type: string; device: string; flags: MountFlag[]; options: string[] };
    }
  | {
      /** The files of an image. The container's changes to them are private. */
      type: 'image';
      /** As the client named it. */
      reference: string;
      imageId: string;
      /** Folders of the node, topmost first. */
      layers: string[];
      subpath?: string;
      target: string;
      readOnly: boolean;
    }
  | {
      type: 'tmpfs';
      target: string;
      bytesMax?: number;
      mode?: number;
      readOnly: boolean;
      /** The propagation of submounts to namespaces that the container creates. Defaults to private. */
      propagation?: PropagationWord;
      /** `exec`, `dev`, `suid`, `uid=N`, `gid=N`, `nr_inodes=N`. They override the defaults. */
      options?: string[];
    };

/** 0 or absent: no limit. */
export interface ContainerResources {
  nanoCpus?: number;
  cpuShares?: number;
  cpusetCpus?: string;
  memoryBytes?: number;
  memorySwapBytes?: number;
  /** -1 removes an earlier limit. */
  pids?: number;
  /** Instead of `nanoCpus`. */
  cpuPeriodUs?: number;
  cpuQuotaUs?: number;
  cpuRealtimePeriodUs?: number;
  cpuRealtimeRuntimeUs?: number;
  cpusetMems?: string;
  memoryReservationBytes?: number;
  /** 0 to 100. Defaults to the node's setting. */
  memorySwappiness?: number;
  oomKillDisable?: boolean;
  /** 10 to 1000. */
  blkioWeight?: number;
  blkioWeightDevice?: DeviceRate[];
  blkioReadBps?: DeviceRate[];
  blkioWriteBps?: DeviceRate[];
  blkioReadIops?: DeviceRate[];
  blkioWriteIops?: DeviceRate[];
}

export interface DeviceRate {
  major: number;
  minor: number;
  rate: number;
}

export interface ContainerSecurity {
  capabilitiesAdd: string[];
  capabilitiesDrop: string[];
  seccomp: { mode: 'default' } | { mode: 'unconfined' } | { mode: 'custom'; profile: string };
  noNewPrivileges: boolean;
  privileged: boolean;
  /** The container may change its own cgroups. By default only a privileged container may. */
  writableCgroups?: boolean;
  /**
   * If absent, `create` sets the default profile, or `unconfined` if privileged. Dropped on a node without AppArmor.
   */
  appArmorProfile?: string;
  /** If absent, the default paths are used. */
  maskedPaths?: string[];
  readOnlyPaths?: string[];
}

export interface ContainerNetwork {
  /** `none`: loopback only. `host`: the node's own namespace. */
  mode: 'routed' | 'none' | 'host';
  interfaces: ContainerInterface[];
  /**
   * `networks`: the node's resolver answers the names of the container's networks. `node`: the container resolves names
   * as the node does, until it joins a network that has names. Absent: the container queries `nameservers` directly.
   */
  names?: 'networks' | 'node';
  /** DNS servers of the user's choice (`--dns`), instead of the node's own. */
  nameservers: string[];
  searchDomains: string[];
  resolverOptions: string[];
  /** `ip name [alias...]` lines for /etc/hosts, in addition to localhost and the container's own name. */
  hosts: string[];
  /** The node's ports that are forwarded to the container. */
  ports?: ContainerPort[];
  /** `--link`: containers that get names in /etc/hosts. A user can start this container only while they are running. */
  links?: { container: ContainerId; alias: string }[];
}

export interface ContainerPort {
  protocol: 'tcp' | 'udp' | 'sctp';
  containerPort: number;
  /** If absent, the port is published on all addresses of the node. */
  hostAddress?: string;
  hostPort: number;
}

export interface ContainerHealth {
  /** `["CMD", ...]` or `["CMD-SHELL", line]`. */
  test: string[];
  intervalMs: number;
  timeoutMs: number;
  startPeriodMs: number;
  startIntervalMs: number;
  retries: number;
  /** Until the first success, more probes run between the scheduled ones. They count only if they pass. */
  probesEarly?: true;
}

export type ContainerPhase = 'created' | 'running' | 'exited';

export interface HealthState {
  status: 'none' | 'starting' | 'healthy' | 'unhealthy';
  failingStreak: number;
  log: { startMs: number; endMs: number; exitCode: number; output: string }[];
}

export interface ContainerExit {
  /** 128 + signal when a signal ended it. */
  exitCode: number;
  signal?: number;
  oomKilled: boolean;
  finishedAtMs: number;
  /** Set if the process's exit was not observed. */
  lostBy?: 'shim killed' | 'machine restarted';
  /** Why the process never ran (exec failed, mount refused, ...), or why its real exit is unknown. */
  error?: string;
}

export interface ContainerState {
  config: ContainerConfig;
  phase: ContainerPhase;
  /** 0 unless running. */
  pid: number;
  startedAtMs?: number;
  exit?: ContainerExit;
  /** When the previous run ended. */
  lastFinishedAtMs?: number;
  /** The latest run was told to stop, so an exit code of 0 does not mean that it finished its work. */
  wasStopped?: boolean;
  health: HealthState;
  paused?: boolean;
  /** The container has ended, and its restart policy will start it again in a moment. */
  restarting?: boolean;
  restartCount?: number;
  /** Paths on the node. */
  files?: ContainerFiles;
}

export interface ContainerFiles {
  log: string;
  hostname: string;
  hosts: string;
  resolvConf: string;
  upperDir: string;
  workDir: string;
  mountPoint: string;
}

/** Changes made by `docker update` and by connecting or disconnecting networks. Absent fields are unchanged. */
export interface ContainerChange {
  resources?: ContainerResources;
  restart?: RestartPolicy;
  /** For a running container, the caller has already changed the interfaces in the kernel. */
  network?: ContainerNetwork;
  /** Takes effect at the next start. Joining another container's namespaces also means sharing its user namespace. */
  namespaces?: ContainerNamespaces;
  userNamespace?: UserNamespace;
  /** Takes effect at the next start. */
  hostname?: string;
  inspect?: ContainerConfig['inspect'];
}

export interface ExecConfig {
  /** The ID in events and in the session. If absent, a new one is generated. */
  id?: string;
  argv: string[];
  env: string[];
  workdir: string;
  user: string;
  tty: boolean;
  attachStdin: boolean;
  privileged: boolean;
  size?: { rows: number; columns: number };
}

/** Live output of a container's first process from now on, and its stdin. With a TTY everything comes on `stdout`. */
export interface ContainerAttachment {
  stdin: Writable;
  stdout: Readable;
  stderr: Readable;
  /** Resolves when the container exits or the connection closes, as it does if the reader falls far behind. */
  ended: Promise<void>;
  close(): void;
}

/** A process in a running container, and its stdio. With a TTY everything comes on `stdout`. */
export interface ExecSession {
  id: string;
  pid: number;
  stdin: Writable;
  stdout: Readable;
  stderr: Readable;
  resize(size: { rows: number; columns: number }): Promise<void>;
  kill(signal: string): Promise<void>;
  /** Resolves when the process is gone and its output has been delivered. */
  exited: Promise<{ exitCode: number }>;
}

export interface LogLine {
  stream: 'stdout' | 'stderr';
  /** RFC 3339 in UTC, always with nine decimals, so that times can be compared as text. */
  time: string;
  /** Includes the newline, except in the leading parts of an overlong line. */
  data: Buffer;
}

export interface LogQuery {
  follow: boolean;
  /**
   * Waits for a container that has not started yet, and follows it from its first line. Otherwise its log ends at once.
   */
  awaitStart?: boolean;
  stdout: boolean;
  stderr: boolean;
  /** Number of lines from the end; absent: all. */
  tail?: number;
  sinceNano?: bigint;
  untilNano?: bigint;
  signal?: AbortSignal;
}

export interface ContainerStats extends CgroupUsage {
  atMs: number;
  /** The node's memory, if the container has no lower limit. */
  memoryLimitBytes: number;
  network: Record<string, InterfaceCounters>;
}

export interface ContainerCounters extends UsageCounters {
  atMs: number;
  network: Record<string, InterfaceCounters>;
}

export interface InterfaceCounters {
  receivedBytes: number;
  receivedPackets: number;
  receivedErrors: number;
  receivedDropped: number;
  sentBytes: number;
  sentPackets: number;
  sentErrors: number;
  sentDropped: number;
}

export type RuntimeEvent = EventDetail & { id: ContainerId; atMs: number };

export type EventDetail =
  | { type: 'create' | 'start' | 'stop' | 'restart' | 'pause' | 'unpause' | 'update' | 'destroy' }
  /** The container has joined or left a network. */
  | { type: 'networks' }
  | { type: 'rename'; oldName: string }
  | { type: 'die'; exit: ContainerExit; restarts?: true }
  | { type: 'oom' }
  | { type: 'kill'; signal: string }
  /** A health check has run once. */
  | { type: 'probe'; hasPassed: boolean }
  | { type: 'health'; status: HealthState['status'] }
  | { type: 'exec_start'; execId: string; argv: string[] }
  | { type: 'exec_die'; execId: string; exitCode: number };

export interface StopOptions {
  signal?: string;
  graceMs?: number;
  nodeGoesDown?: boolean;
}

/** An in-memory file, for secrets and configs. It is passed at the start, and disappears when the container exits. */
export interface ContainerFile {
  /** Absolute inside the container. */
  path: string;
  data: Buffer;
  mode: number;
  uid: number;
  gid: number;
}

export interface RunOptions {
  /** The program starts once this has resolved (it must not reject). The container is set up meanwhile. */
  until?: Promise<unknown>;
  files?: readonly ContainerFile[];
  /**
   * `NAME=value` entries that override the container's own. They apply only to this run, and are never written to disk.
   */
  env?: readonly string[];
}

export interface FreezeRequest {
  /** Paths on the node. */
  directories: readonly string[];
  /** Includes the time that the kernel takes to freeze the containers. */
  maxPauseMs: number;
}

/** By volume: when the containers that mount it for writing are killed, even if this process has died or hangs. */
export interface VolumeFences {
  /** The clock of the deadlines: the time since the machine's boot. A reboot removes all deadlines. */
  nowMs(): number;
  keys(): Iterable<string>;
  get(volume: string): number | undefined;
  /** Applies at once to new containers, and to running ones after `guardWriters`. */
  set(volume: string, untilMs: number): void;
  delete(volume: string): void;
  /** Makes the deadlines apply to all running containers. Returns the volumes for which that is not certain yet. */
  guardWriters(): Promise<Set<string>>;
  isWritten(volume: string): boolean;
  /** A volume whose deadline has passed, and keeps this container from running. */
  endedFor(config: Pick<ContainerConfig, 'mounts'>): string | undefined;
}

export interface ContainerRuntime {
  readonly fences: VolumeFences;
  /** Connects to the launcher (starting it when needed) and adopts every container on disk. */
  start(): Promise<void>;
  /** Disconnects from everything; containers and shims keep running. */
  close(): Promise<void>;
  /** Like `close`, but also stops the launcher, for a node that is being shut down. Running containers keep running. */
  shutDown(): Promise<void>;
  /** Writes the container to disk; nothing runs yet. `conflict` when the name is taken. */
  create(config: ContainerConfig): Promise<ContainerState>;
  /**
   * Starts the container. Rejects with the step that failed. The container is then `exited`, with code 127 if the
   * program was not found, 126 if it cannot be run, and 128 if an earlier step failed.
   */
  run(id: ContainerId, options?: RunOptions): Promise<ContainerState>;
  /** Records a start that failed for a reason outside of the runtime, such as a missing network. */
  refuseStart(id: ContainerId, error: EnxameError): Promise<void>;
  /** Starts the containers that their restart policies want running. Called once the node is ready for them. */
  resume(): Promise<void>;
  /**
   * Sends the stop signal, then SIGKILL after the grace period (never if that is negative). Resolves when the container
   * has exited. Its restart policy does not restart it, unless the stop is for a node shutdown (`nodeGoesDown`).
   */
  stop(id: ContainerId, options?: StopOptions): Promise<ContainerExit>;
  /** Stops the container if it is running, and starts it. */
  restart(id: ContainerId, options?: StopOptions): Promise<void>;
  kill(id: ContainerId, signal: string): Promise<void>;
  pause(id: ContainerId): Promise<void>;
  unpause(id: ContainerId): Promise<void>;
  /**
   * Runs `work` while every container that can write to the directories is frozen. Their starts, stops, execs, file copies
   * and health checks wait, and a grace period that has begun stands still. They are thawed in time even if this process
   * dies. `deadline-exceeded` if `work` took too long.
   */
  freezeWriters<T>(
    request: FreezeRequest,
    work: (thawed: AbortSignal) => Promise<T>,
  ): Promise<{ result: T; pauseMs: number }>;
  /** `conflict` when the name is taken. */
  rename(id: ContainerId, name: string): Promise<void>;
  /** Takes effect at once on a container that runs. */
  update(id: ContainerId, change: ContainerChange): Promise<void>;
  wait(id: ContainerId): Promise<ContainerExit>;
  /**
   * Removes an exited or created container with its disk, cgroup and namespaces. `conflict` when it runs or is about to
   * restart.
   */
  remove(id: ContainerId): Promise<void>;
  get(id: ContainerId): ContainerState | undefined;
  list(): readonly ContainerState[];
  /** Containers of the plugins that the node runs. */
  plugins(): readonly ContainerState[];
  exec(id: ContainerId, config: ExecConfig): Promise<ExecSession>;
  /** Throws `invalid-argument` unless the container knows `user[:group]`. */
  requireUser(id: ContainerId, user: string): void;
  /**
   * Resolves at once for a running container. For a created one it resolves at the start, before the program's first
   * output.
   */
  attach(id: ContainerId, options: { stdin: boolean; signal?: AbortSignal }): Promise<ContainerAttachment>;
  /** Size of the container's terminal. */
  resize(id: ContainerId, size: { rows: number; columns: number }): Promise<void>;
  /** In batches, none of them empty. */
  logs(id: ContainerId, query: LogQuery): AsyncIterable<readonly LogLine[]>;
  stats(id: ContainerId): Promise<ContainerStats>;
  /**
   * For metrics. Synchronous, because with a thousand containers the event loop turns would cost more than the reads.
   */
  counters(id: ContainerId): ContainerCounters;
  /** The part of its stats that is kept as history; cheap enough for all containers every few seconds. */
  sample(
    id: ContainerId,
  ): Pick<ContainerStats, 'atMs' | 'cpuNanoseconds' | 'memoryBytes' | 'pids' | 'network'>;
  /** The overlay's upper folder: files that the container has changed over its image. */
  upperDir(id: ContainerId): string;
  /**
   * Calls `use` with a directory on the node that is the container's root for the duration of the call. `whole`
   * includes volumes and binds, `own` does not, and `image` has only the image's files. The container controls the
   * paths in it, so never resolve them as plain strings. `users` is set if the files show the IDs that the container's
   * users have on the node.
   */
  withRoot<T>(
    id: ContainerId,
    view: 'whole' | 'own' | 'image',
    use: (root: string, users?: UserNamespace) => Promise<T>,
  ): Promise<T>;
  /** Throws when this node cannot start any container now, with the reason. */
  probeStart(): Promise<void>;
  /** Bytes in the overlay's upper folder. */
  writtenBytes(id: ContainerId): Promise<number>;
  /** Process table of the container: pids as the node sees them. */
  pids(id: ContainerId): Promise<number[]>;
  watch(listener: (event: RuntimeEvent) => void): () => void;
}
