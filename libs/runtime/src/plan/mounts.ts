/** Plans a container's mounts: default file systems, its name files, and the user's mounts. */
import { EnxameError } from '#libs/model';
import type { CgroupPlan } from '../cgroup/cgroup-plan.js';
import type { BindMount, Device, FilesystemMount, LaunchOperation } from '../launcher/launch-plan.js';
import type { MountFlag } from '../launcher/mount-flags.js';
import type { ContainerConfig, ContainerDevice, ContainerMount } from '../contract.js';
import { imageFolders, type OverlayFolders } from './image-folders.js';
import { linkedSocket, planLinkedSocket } from './recreated-sockets.js';
import { defaultDevices, defaultMounts, defaultSymlinks } from '../sandbox/default-sandbox.js';

export interface NameFilePaths {
  hostname: string;
  hosts: string;
  resolvConf: string;
}

/** Turns off overlay features that some kernels enable by default, so that layers never depend on them. */
export const overlayOptions = ['index=off', 'metacopy=off', 'redirect_dir=off'];

export interface SharedPlaces {
  /**
   * Uses the /dev/shm of the node, or that of another container through its `/proc/PID/ns/mnt`. By default the
   * container gets its own tmpfs.
   */
  shm?: { mountNamespace?: string };
  /** More device nodes, for privileged containers: all of the node's. */
  devices?: readonly Device[];
}

/** Returns the mounts in the order in which they are made: parents before the mounts inside them. */
export function planMounts(
  config: ContainerConfig,
  cgroup: CgroupPlan,
  places: SharedPlaces & { nameFiles: NameFilePaths; own: Pick<OverlayFolders, 'upperDir'> },
): LaunchOperation[] {
  const { nameFiles, own, shm, devices = [] } = places;
  const { privileged } = config.security;
  const asked = new Set(config.mounts.map((mount) => trimmed(mount.target)));
  // A process in a user namespace may not mount the node's message queues.
  const isForbidden = (target: string): boolean =>
    config.userNamespace !== undefined && config.namespaces?.ipc === 'host' && target === '/dev/mqueue';
  const isFree = ({ target }: { target: string }): boolean => !asked.has(target) && !isForbidden(target);
  return [
    ...defaultMounts({ shmBytes: config.shmBytes, privileged })
      .filter(isFree)
      .filter(({ target }) => target !== shmPath || (shm === undefined && config.shmBytes > 0)),
    ...(shm !== undefined && isFree({ target: shmPath }) ? [{ ...bind(shmPath, shmPath), ...shm }] : []),
    ...cgroupMounts(cgroup, config.security.writableCgroups ?? privileged),
    ...defaultDevices,
    ...[...devices, ...(config.devices ?? []).map(deviceOf)].filter(isNoDefault),
    ...defaultSymlinks,
    ...[...config.mounts].sort(byDepth).flatMap((mount) => {
      const socket = linkedSocket(mount, config);
      return socket ? planLinkedSocket(socket) : mountOperationOf(withoutDevices(mount, config), own);
    }),
    // After the user's mounts, so that they go on top of any mount at /etc.
    ...nameMounts(config, nameFiles),
    ...(config.tty ? [{ kind: 'console' } as const] : []),
  ];
}

/**
 * Binds resolv.conf, hostname and hosts, except where the user mounts something else. They are read-only if the root
 * file system is.
 */
export function nameMounts(
  { mounts, readOnlyRootfs }: Pick<ContainerConfig, 'mounts' | 'readOnlyRootfs'>,
  nameFiles: NameFilePaths,
): BindMount[] {
  const asked = new Set(mounts.map(({ target }) => trimmed(target)));
  return [
    bind(nameFiles.resolvConf, '/etc/resolv.conf', readOnlyRootfs),
    bind(nameFiles.hostname, '/etc/hostname', readOnlyRootfs),
    bind(nameFiles.hosts, '/etc/hosts', readOnlyRootfs),
  ]
    .filter(({ target }) => !asked.has(target))
    .map((file) => ({ ...file, diskIds: true }));
}

/** Files that lxcfs and similar tools replace with a container's own view. */
const replaceableInProc = new Set([
  '/proc/cpuinfo',
  '/proc/diskstats',
  '/proc/loadavg',
  '/proc/meminfo',
  '/proc/net/dev',
  '/proc/slabinfo',
  '/proc/stat',
  '/proc/swaps',
  '/proc/sys/crypto/fips_enabled',
  '/proc/sys/kernel/ns_last_pid',
  '/proc/uptime',
]);

/**
 * Rejects mounts in /proc, except `replaceableInProc` and a proc on /proc itself. They could fake its content or
 * override the mounts that hide kernel files. Even an image can request one, with `VOLUME`. This checks targets as they
 * are written; the launcher rejects those that only a link leads there (`mount_points.h`).
 */
export function refuseMountsInProc(operations: readonly LaunchOperation[]): void {
  for (const operation of operations) {
    const path = trimmed(mountTargetOf(operation)?.replace(/\/+/g, '/') ?? '');
    const isProc =
      (operation.kind === 'mount' && operation.type === 'proc') ||
      (operation.kind === 'bind' && operation.source === '/proc');
    if (path === '/proc' && !isProc)
      throw new EnxameError('invalid-argument', `"${path}" cannot be mounted because it is not of type proc`);
    if (path.startsWith('/proc/') && !replaceableInProc.has(path))
      throw new EnxameError('invalid-argument', `"${path}" cannot be mounted because it is inside /proc`);
  }
}

function mountTargetOf(operation: LaunchOperation): string | undefined {
  if (operation.kind === 'memory-file') return operation.path;
  const isMount = operation.kind === 'mount' || operation.kind === 'bind' || operation.kind === 'image-mount';
  return isMount ? operation.target : undefined;
}

/** Drops the option `dev` of a tmpfs in a user namespace, where devices do not work. */
function withoutDevices(mount: ContainerMount, { userNamespace }: ContainerConfig): ContainerMount {
  if (userNamespace === undefined || mount.type !== 'tmpfs') return mount;
  return { ...mount, options: (mount.options ?? []).filter((option) => option !== 'dev') };
}

const shmPath = '/dev/shm';
const defaultDevicePaths = new Set(defaultDevices.map(({ path }) => path));

function isNoDefault({ path }: Device): boolean {
  return !defaultDevicePaths.has(path);
}

function deviceOf({ access: _access, ...device }: ContainerDevice): Device {
  return { kind: 'device', ...device };
}

/** When v1 has several controllers in one mount, programs still look for each under its own name, so add symlinks. */
export function cgroupLinks({ mounts }: CgroupPlan, folder: string): LaunchOperation[] {
  return mounts.flatMap(({ option = '', names = [] }) =>
    names
      .filter((name) => name !== option)
      .map((name) => ({ kind: 'symlink', path: `${folder}/${name}`, target: option }) as const),
  );
}

/** v1 has one mount per hierarchy, on a small tmpfs of their own; v2 has one. */
function cgroupMounts(cgroup: CgroupPlan, isWritable: boolean): LaunchOperation[] {
  const flags: MountFlag[] = ['nosuid', 'noexec', 'nodev', ...(isWritable ? [] : (['read-only'] as const))];
  const mounts: FilesystemMount[] = cgroup.mounts.map(({ target, type, option }) => ({
    kind: 'mount',
    type,
    source: 'cgroup',
    target,
    flags,
    options: option === undefined ? [] : [option],
  }));
  if (!mounts.some(({ type }) => type === 'cgroup')) return mounts;
  const base: FilesystemMount = {
    kind: 'mount',
    type: 'tmpfs',
    source: 'tmpfs',
    target: '/sys/fs/cgroup',
    flags: ['nosuid', 'noexec', 'nodev'],
    options: ['mode=755', 'size=64k'],
  };
  return [
    base,
    ...mounts,
    ...cgroupLinks(cgroup, '/sys/fs/cgroup'),
    ...(isWritable ? [] : [{ kind: 'read-only-path', path: '/sys/fs/cgroup' } as const]),
  ];
}

/**
 * Plans one of the user's mounts. An image mount keeps its changes beside `own.upperDir`, the container's upper layer.
 */
export function mountOperationOf(
  mount: ContainerMount,
  own: Pick<OverlayFolders, 'upperDir'>,
): LaunchOperation {
  switch (mount.type) {
    case 'image':
      return {
        kind: 'image-mount',
        lowerDirs: mount.layers,
        ...imageFolders(own, mount.target),
        options: overlayOptions,
        subpath: mount.subpath ?? '',
        target: mount.target,
        flags: mount.readOnly ? ['read-only'] : [],
      };
    case 'bind':
      return {
        ...bind(mount.source, mount.target, mount.readOnly),
        recursive: mount.recursive,
        ...(mount.readOnlyAlone ? { flagsRecursive: false } : {}),
        ...(mount.diskIds ? { diskIds: true } : {}),
        propagation: propagationOf(mount.propagation),
      };
    case 'volume':
      return {
        ...bind(mount.source, mount.target, mount.readOnly),
        diskIds: true,
        ...(mount.subpath === undefined ? {} : { subpath: mount.subpath }),
      };
    case 'tmpfs':
      return tmpfs(mount);
  }
}

/** Uses Docker's default flags unless an option clears one. Of two conflicting options, the last one wins. */
function tmpfs(mount: Extract<ContainerMount, { type: 'tmpfs' }>): FilesystemMount {
  const options = mount.options ?? [];
  const flags = (['suid', 'dev', 'exec'] as const).flatMap((right): MountFlag[] =>
    options.lastIndexOf(right) > options.lastIndexOf(`no${right}`) ? [] : [`no${right}`],
  );
  if (options.includes('noatime')) flags.push('noatime');
  if (mount.readOnly) flags.push('read-only');
  return {
    kind: 'mount',
    type: 'tmpfs',
    source: 'tmpfs',
    target: mount.target,
    flags,
    options: [
      `mode=${(mount.mode ?? 0o1777).toString(8)}`,
      ...(mount.bytesMax === undefined ? [] : [`size=${mount.bytesMax}`]),
      ...options.filter((option) => /^(uid|gid|nr_inodes|nr_blocks|mpol)=/.test(option)),
    ],
  };
}

/** Returns `slave` if a bind asks for (r)slave, so that mounts that the node adds later can reach that bind. */
export function rootPropagationOf(mounts: readonly ContainerMount[]): 'private' | 'slave' {
  const slave = mounts.some(
    (mount) => mount.type === 'bind' && propagationOf(mount.propagation).endsWith('slave'),
  );
  return slave ? 'slave' : 'private';
}

function propagationOf(propagation: string | undefined): BindMount['propagation'] {
  switch (propagation) {
    case undefined:
    case '':
    case 'rprivate':
      return 'rprivate';
    case 'private':
    case 'slave':
    case 'rslave':
    case 'shared':
    case 'rshared':
      return propagation;
    default:
      throw new EnxameError('invalid-argument', `invalid propagation mode: ${propagation}`);
  }
}

function bind(source: string, target: string, readOnly = false): BindMount {
  return {
    kind: 'bind',
    source,
    target,
    recursive: true,
    flags: readOnly ? ['read-only'] : [],
    propagation: 'rprivate',
  };
}

function byDepth(a: ContainerMount, b: ContainerMount): number {
  return depthOf(a.target) - depthOf(b.target);
}

function depthOf(path: string): number {
  return trimmed(path).split('/').length;
}

function trimmed(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, '') : path;
}
