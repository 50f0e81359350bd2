/**
 * A launch plan is what the C launcher executes: a flat list of operations with no choices left. TypeScript decides
 * (names are resolved, defaults filled in, order chosen), C does each operation as written or fails with its name.
 *
 * An operation's kind determines which process executes it. Within each group, operations run in list order:
 *
 *   parent, before the container exists   cgroup-directory, cgroup-write, device-program, cgroup-join, namespaces,
 *                                         join-namespace, stdio, log, oom-file
 *   parent, once its namespaces exist     interface, host-sysctl, resolver
 *   inside, before pivot-root             root-propagation to pivot-root (targets resolve inside the root)
 *   inside, after pivot-root              mounted-propagation, hostname, sysctl, loopback, oom-score, rlimit
 *
 * The last steps, such as workdir, init, user, capabilities, seccomp and exec, run in the fixed order that Linux needs.
 *
 * With `id-maps` the parent also does the steps that a user namespace has no privileges for: stdio's owner, the root,
 * binds, image mounts, devices and the tmpfs that holds them, rlimit and oom-score (native/src/user_namespace.h).
 */
import type { KernelLink } from '#libs/model';
import type { MountFlag } from './mount-flags.js';

export interface LaunchPlan {
  /** For the shim's process title and its messages. */
  id: string;
  shim: ShimFiles;
  operations: readonly LaunchOperation[];
}

export interface ShimFiles {
  /** The unix socket that the shim listens on, at most 107 bytes. The shim creates it, and removes it when it exits. */
  socketPath: string;
  /** The `ContainerExit` as JSON, renamed into place before any client is notified. It outlives the shim. */
  exitPath: string;
  /** Do everything but the exec; the container's program starts at `ShimClient.start()`. */
  held: boolean;
}

export type LaunchOperation =
  | CgroupDirectory
  | CgroupWrite
  | CgroupJoin
  | DeviceProgram
  | Namespaces
  | JoinNamespace
  | Stdio
  | LogFile
  | OomFile
  | Interface
  | HostSysctl
  | RootPropagation
  | OverlayRoot
  | BindRoot
  | FilesystemMount
  | BindMount
  | Device
  | Symlink
  | Directory
  | File
  | Console
  | MaskPath
  | ReadOnlyPath
  | PivotRoot
  | Hostname
  | Sysctl
  | Loopback
  | OomScore
  | Rlimit
  | NoNewPrivileges
  | Capabilities
  | User
  | Seccomp
  | Workdir
  | Environment
  | Init
  | Exec
  | IdMaps
  | Hook
  | OciState
  | Umask
  | MountedPropagation
  | NoKeyring
  | MemoryFile
  | ExternalRuntime
  | ExternalProcess
  | AppArmor
  | TimeNamespace
  | Resolver
  | ImageMount
  | ExternalMount;

/** `mkdir -p` on the node, 0755. */
export interface CgroupDirectory {
  kind: 'cgroup-directory';
  path: string;
}

/**
 * Writes `value` into a cgroup control file on the node. With `optional`, it is not an error if the kernel or device
 * lacks the setting.
 */
export interface CgroupWrite {
  kind: 'cgroup-write';
  path: string;
  value: string;
  optional: boolean;
}

/** The container's first process is in this cgroup before it does anything. One per v1 hierarchy, or the one of v2. */
export interface CgroupJoin {
  kind: 'cgroup-join';
  path: string;
  version: 1 | 2;
}

/** v2: a `struct bpf_insn` array that controls device access in the cgroup at `path`. */
export interface DeviceProgram {
  kind: 'device-program';
  path: string;
  program: Buffer;
}

/**
 * A launch plan creates these namespaces, and an exec plan enters them. A launch plan must create or join a mount
 * namespace. `network: false` uses the node's network.
 */
export interface Namespaces {
  kind: 'namespaces';
  pid: boolean;
  network: boolean;
  ipc: boolean;
  mount: boolean;
  uts: boolean;
  cgroup: boolean;
}

/**
 * In a launch plan: joins an existing namespace instead of creating one. `path` is in `/proc/PID/ns`, or a bind mount
 * of such a file.
 */
export interface JoinNamespace {
  kind: 'join-namespace';
  namespace: 'pid' | 'network' | 'ipc' | 'uts' | 'cgroup' | 'user' | 'mount' | 'time';
  path: string;
}

/** With `tty` the container needs a devpts mount at /dev/pts. Without `stdin`, it reads /dev/null (or the idle tty). */
export interface Stdio {
  kind: 'stdio';
  tty: boolean;
  stdin: boolean;
  /** stdin closes when the first attached writer ends it (`docker run -i` without keeping it open). */
  stdinOnce: boolean;
  rows: number;
  columns: number;
}

/**
 * The log, in Docker's json-file format. Without this operation, output goes only to attached clients. `filesMax`
 * includes the current file.
 */
export interface LogFile {
  kind: 'log';
  path: string;
  fileBytesMax: number;
  filesMax: number;
}

/** File with an `oom_kill N` line: v1 `memory.oom_control`, v2 `memory.events`. Read at exit. */
export interface OomFile {
  kind: 'oom-file';
  path: string;
}

/** Creates a network interface for the container. Replaces a host link of the same name, left by an earlier run. */
export interface Interface extends KernelLink {
  kind: 'interface';
  /** Number of the routing table for the node's IPv4 routes to the container. Absent: main. */
  routeTable?: number;
}

/** `net/ipv4/conf/veth.../rp_filter` below /proc/sys, in the launcher's network namespace, after the interfaces. */
export interface HostSysctl {
  kind: 'host-sysctl';
  name: string;
  value: string;
}

/** How mounts of the node reach the new namespace: `private` unless a bind asks for (r)slave. */
export interface RootPropagation {
  kind: 'root-propagation';
  propagation: 'private' | 'slave';
}

/** Lower dirs topmost first. Paths may be of any length; `mountPoint` is an existing folder of the node. */
export interface OverlayRoot {
  kind: 'overlay-root';
  lowerDirs: readonly string[];
  upperDir: string;
  workDir: string;
  mountPoint: string;
  /** More overlay options, such as `index=off`, `metacopy=off`. */
  options: readonly string[];
}

/** Uses a directory of the node as the root, instead of an overlay. */
export interface BindRoot {
  kind: 'bind-root';
  source: string;
  mountPoint: string;
}

/** A new filesystem: proc, sysfs, tmpfs, devpts, mqueue, cgroup, cgroup2. `target` is created if it is missing. */
export interface FilesystemMount {
  kind: 'mount';
  type: string;
  source: string;
  target: string;
  flags: readonly MountFlag[];
  /** `key=value` or `key`, as in mount(8)'s -o, without the flags above. */
  options: readonly string[];
  /** Copies the root's files at `target` into the new file system. */
  copyUp?: boolean;
}

/**
 * Binds a path of the node into the container. `target` resolves inside the container's root (the image's symlinks
 * cannot leave it). If it is missing, it is created as a directory or an empty file, to match the source.
 */
export interface BindMount {
  kind: 'bind';
  source: string;
  /** A path below `source`, resolved without leaving it. */
  subpath?: string;
  /** The `/proc/PID/ns/mnt` of the container in which `source` is resolved. Defaults to the node's namespace. */
  mountNamespace?: string;
  target: string;
  recursive: boolean;
  flags: readonly MountFlag[];
  /** The flags also apply to submounts. Defaults to `recursive`. */
  flagsRecursive?: boolean;
  /**
   * With `id-maps`: files belong to the container's users with the same IDs as on disk, if the file system supports
   * ID-mapped mounts.
   */
  diskIds?: boolean;
  /** The mount's ID map, with lines as in `id-maps`: the ID on disk, then the ID on the node. */
  owners?: { uids: string; gids: string; recursive: boolean };
  propagation: 'private' | 'rprivate' | 'slave' | 'rslave' | 'shared' | 'rshared';
}

/** Mounts an image's files in the container. The container's changes to them stay in `upperDir`. */
export interface ImageMount extends Omit<OverlayRoot, 'kind'> {
  kind: 'image-mount';
  /** A path in the image, resolved without leaving it. Empty for the whole image. */
  subpath: string;
  target: string;
  flags: readonly MountFlag[];
}

export interface Device {
  kind: 'device';
  path: string;
  type: 'character' | 'block' | 'fifo';
  major: number;
  minor: number;
  mode: number;
  uid: number;
  gid: number;
}

/** Creates a symlink at `path` that points to `target`. An existing one is kept. */
export interface Symlink {
  kind: 'symlink';
  path: string;
  target: string;
}

/** `mkdir -p` inside the root. The mode and owner apply only to a newly created directory. */
export interface Directory {
  kind: 'directory';
  path: string;
  mode: number;
  uid: number;
  gid: number;
}

/** Writes a small file inside the root, replacing an existing one. */
export interface File {
  kind: 'file';
  path: string;
  data: Buffer;
  mode: number;
  uid: number;
  gid: number;
}

/**
 * Mounts a read-only file from its own tmpfs over `path`, which is created if it is missing. The content is never
 * written to a disk.
 */
export interface MemoryFile extends Omit<File, 'kind'> {
  kind: 'memory-file';
}

/** Binds the container's terminal on /dev/console. Only with `stdio.tty`. */
export interface Console {
  kind: 'console';
}

/**
 * Covers a file with /dev/null, a folder with an empty read-only tmpfs. A path that does not exist is no error, but it
 * is one if the plan's proc or sysfs above it has been covered or moved.
 */
export interface MaskPath {
  kind: 'mask';
  path: string;
}

/** Treats a missing path as `MaskPath` does. */
export interface ReadOnlyPath {
  kind: 'read-only-path';
  path: string;
}

export interface PivotRoot {
  kind: 'pivot-root';
  readOnly: boolean;
  /** Moves the root over `/` instead, for nodes whose own root does not support pivot_root (an initramfs). */
  move?: boolean;
}

export interface Hostname {
  kind: 'hostname';
  name: string;
  domainName: string;
}

/** `net/ipv4/ip_unprivileged_port_start` or with dots. Inside the container's namespaces. */
export interface Sysctl {
  kind: 'sysctl';
  name: string;
  value: string;
  /** It is not an error if the kernel lacks this sysctl. */
  optional: boolean;
}

export interface Loopback {
  kind: 'loopback';
}

export interface OomScore {
  kind: 'oom-score';
  value: number;
}

/** Name as in ulimit lists: nofile, nproc, core, ... -1n is unlimited. */
export interface Rlimit {
  kind: 'rlimit';
  name: RlimitName;
  soft: bigint;
  hard: bigint;
}

export const rlimitNumbers = {
  cpu: 0,
  fsize: 1,
  data: 2,
  stack: 3,
  core: 4,
  rss: 5,
  nproc: 6,
  nofile: 7,
  memlock: 8,
  as: 9,
  locks: 10,
  sigpending: 11,
  msgqueue: 12,
  nice: 13,
  rtprio: 14,
  rttime: 15,
} as const;

export type RlimitName = keyof typeof rlimitNumbers;

export interface NoNewPrivileges {
  kind: 'no-new-privileges';
}

/** Bit masks: bit n is capability n. Bits this kernel or node lacks are left out. */
export interface Capabilities {
  kind: 'capabilities';
  bounding: bigint;
  effective: bigint;
  permitted: bigint;
  inheritable: bigint;
  /** These survive the exec of a program without file capabilities. They must also be permitted and inheritable. */
  ambient?: bigint;
}

export interface User {
  kind: 'user';
  uid: number;
  gid: number;
  groups: readonly number[];
}

/** `struct sock_filter` array, host byte order. Loaded as the last thing before exec. */
export interface Seccomp {
  kind: 'seccomp';
  program: Buffer;
}

/**
 * With `create`, a missing directory is created with mode 0755 and owned by root, as in Docker. It is entered with the
 * user's privileges.
 */
export interface Workdir {
  kind: 'workdir';
  path: string;
  create: boolean;
}

export interface Environment {
  kind: 'environment';
  variables: readonly string[];
}

/** A small init as process 1: forwards signals, reaps, ends with the program's exit code. */
export interface Init {
  kind: 'init';
}

/** `argv[0]` without a slash is looked up in the PATH of `environment`, inside the container. */
export interface Exec {
  kind: 'exec';
  argv: readonly string[];
}

/**
 * Creates a user namespace with these lines of `/proc/PID/uid_map` and `gid_map`, unless one is joined. In the
 * container, the layers' files have the same IDs as on disk.
 */
export interface IdMaps {
  kind: 'id-maps';
  uids: string;
  gids: string;
}

export const hookStages = {
  prestart: 0n,
  createRuntime: 1n,
  createContainer: 2n,
  startContainer: 3n,
  poststart: 4n,
  poststop: 5n,
} as const;

/**
 * Runs a program of the node (of the container, at startContainer) with the container's state on its stdin. Hooks run
 * in list order.
 */
export interface Hook {
  kind: 'hook';
  stage: keyof typeof hookStages;
  path: string;
  args: readonly string[];
  environment: readonly string[];
  /** 0 means no timeout. */
  timeoutSeconds: number;
}

/** The state of an OCI container, apart from its id, status and pid. */
export interface OciState {
  kind: 'oci-state';
  ociVersion: string;
  bundle: string;
  /** A JSON object. */
  annotations: string;
}

export interface Umask {
  kind: 'umask';
  mask: number;
}

/**
 * Sets a mount's propagation after pivot_root. Without this operation, a mount is private and a bind has its own
 * `propagation`.
 */
export interface MountedPropagation {
  kind: 'mounted-propagation';
  path: string;
  propagation: PropagationWord;
}

export type PropagationWord = 'shared' | 'rshared' | 'slave' | 'rslave' | 'unbindable' | 'runbindable';

/** The process stays in its parent's session keyring. */
export interface NoKeyring {
  kind: 'no-keyring';
}

/** This OCI runtime creates the container from the bundle, whose config.json replaces the plan's usual operations. */
export interface ExternalRuntime {
  kind: 'external-runtime';
  program: string;
  /** The runtime's state directory. */
  root: string;
  bundle: string;
}

/** The target of a mount that the external runtime makes. The shim checks where it leads before the program starts. */
export interface ExternalMount {
  kind: 'external-mount';
  path: string;
}

/** For an exec plan: the file that `exec --process` reads. It is removed afterwards. */
export interface ExternalProcess {
  kind: 'external-process';
  path: string;
}

/** The AppArmor profile of the program and of `init`. It must already be loaded into the kernel. */
export interface AppArmor {
  kind: 'app-armor';
  profile: string;
}

/**
 * A launch plan creates a time namespace with these lines of `/proc/self/timens_offsets`. An exec plan enters the
 * container's.
 */
export interface TimeNamespace {
  kind: 'time-namespace';
  offsets: string;
}

/**
 * Serves DNS on 127.0.0.11 in the container's network namespace. The shim forwards queries to the unix socket at
 * `path`, and sends `asker` to identify the container (native/src/resolver.h).
 */
export interface Resolver {
  kind: 'resolver';
  path: string;
  asker: string;
}

/**
 * Starts an additional process in a running container. Its operations enter the container (cgroup-join, namespaces,
 * id-maps, time-namespace) and set up the process (stdio, limits, privileges, workdir, environment, exec). With an
 * external runtime, it has only stdio and external-process.
 */
export interface ExecPlan {
  /**
   * Kills the process when the connection that started it closes (for health probes). Otherwise it keeps running
   * detached.
   */
  killOnDisconnect: boolean;
  operations: readonly LaunchOperation[];
}
