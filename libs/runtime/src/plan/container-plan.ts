/** Translates a container's configuration into a launch plan, and an exec's into an exec plan. Pure. */
import { anySourceSysctls, EnxameError, kernelLinksOf } from '#libs/model';
import { planCgroupOperations, type CgroupPlan } from '../cgroup/cgroup-plan.js';
import type {
  ExecPlan,
  HostSysctl,
  Interface,
  LaunchOperation,
  LaunchPlan,
  Resolver,
} from '../launcher/launch-plan.js';
import type { ContainerConfig, ContainerFile, ExecConfig } from '../contract.js';
import { maskedPaths, readOnlyPaths } from '../sandbox/default-sandbox.js';
import { environmentOf } from './environment.js';
import {
  overlayOptions,
  planMounts,
  refuseMountsInProc,
  rootPropagationOf,
  type NameFilePaths,
  type SharedPlaces,
} from './mounts.js';
import { enteredNamespaces, idMapsOf, ownsNetwork, planNamespaces, type PidOf } from './namespaces.js';
import { planProcess, type NodeFacts } from './process-plan.js';
import type { ResolvedUser } from './users.js';
import type { OverlayFolders } from './image-folders.js';

/** Where a container's files are on the node. */
export interface ContainerPaths extends OverlayFolders {
  logFile: string;
  exitFile: string;
  shimSocket: string;
  nameFiles: NameFilePaths;
}

export interface PlanInput {
  config: ContainerConfig;
  paths: ContainerPaths;
  user: ResolvedUser;
  cgroup: CgroupPlan;
  node: NodeFacts;
  /** `/sys/devices/system/cpu/cpuN/thermal_throttle` of this machine. */
  thermalPaths: readonly string[];
  /** The routing table for IPv4 routes to the container. Defaults to the main table. */
  routeTable?: number;
  /** For namespaces of other containers. */
  pidOf: PidOf;
  /** The /dev/shm and devices that the container shares with the node or with another container. */
  shared?: SharedPlaces;
  files?: readonly ContainerFile[];
  /** The DNS resolver in the container's own network namespace. */
  resolver?: Resolver | undefined;
  /** Variables that are not in its configuration. */
  env?: readonly string[];
}

const rowsDefault = 24;
const columnsDefault = 80;
/** File by which programs detect that they run in a container. */
export const containerMark: LaunchOperation = {
  kind: 'file',
  path: '/.dockerenv',
  data: Buffer.alloc(0),
  mode: 0o755,
  uid: 0,
  gid: 0,
};

export function planLaunch(input: PlanInput): LaunchPlan {
  const { config, paths, cgroup } = input;
  return {
    id: config.id,
    shim: { socketPath: paths.shimSocket, exitPath: paths.exitFile, held: false },
    operations: [
      ...planCgroupOperations(cgroup),
      ...planNamespaces(config, input.pidOf),
      {
        kind: 'stdio',
        tty: config.tty,
        stdin: config.openStdin,
        stdinOnce: isStdinOnce(config),
        ...consoleSizeOf(config),
      },
      ...logOf(config, paths),
      ...(cgroup.oomFile === undefined ? [] : [{ kind: 'oom-file', path: cgroup.oomFile } as const]),
      ...planRoot(input),
      // The shim creates the interfaces while the process mounts its root.
      ...(config.network.mode === 'routed' && ownsNetwork(config)
        ? [...interfacesOf(config, input.routeTable), ...(input.resolver ? [input.resolver] : [])]
        : []),
      ...planInside(input),
    ],
  };
}

function planRoot({ config, paths, cgroup, thermalPaths, shared, files = [] }: PlanInput): LaunchOperation[] {
  const { privileged, maskedPaths: masked, readOnlyPaths: readOnlyAsked } = config.security;
  const hidden = masked ?? (privileged ? [] : [...maskedPaths, ...thermalPaths]);
  const readOnly = readOnlyAsked ?? (privileged ? [] : readOnlyPaths);
  const mounts = [
    ...planMounts(config, cgroup, { nameFiles: paths.nameFiles, own: paths, ...shared }),
    ...files.map((file) => ({ kind: 'memory-file', ...file }) as const),
  ];
  refuseMountsInProc(mounts);
  return [
    { kind: 'root-propagation', propagation: rootPropagationOf(config.mounts) },
    config.isPlugin === true
      ? { kind: 'bind-root', source: config.rootLayers[0] ?? '', mountPoint: paths.mountPoint }
      : {
          kind: 'overlay-root',
          lowerDirs: config.rootLayers,
          upperDir: paths.upperDir,
          workDir: paths.workDir,
          mountPoint: paths.mountPoint,
          options: overlayOptions,
        },
    containerMark,
    ...mounts,
    ...hidden.map((path) => ({ kind: 'mask', path }) as const),
    ...readOnly.map((path) => ({ kind: 'read-only-path', path }) as const),
    { kind: 'pivot-root', readOnly: config.readOnlyRootfs },
    ...config.mounts.flatMap((mount) =>
      mount.type === 'tmpfs' && mount.propagation !== undefined
        ? [{ kind: 'mounted-propagation', path: mount.target, propagation: mount.propagation } as const]
        : [],
    ),
  ];
}

function planInside({ config, user, node, env = [] }: PlanInput): LaunchOperation[] {
  const ownNetwork = ownsNetwork(config);
  const ownName = config.namespaces?.uts !== 'host';
  return [
    ...(ownName
      ? [{ kind: 'hostname', name: config.hostname, domainName: config.domainName ?? '' } as const]
      : []),
    ...(ownNetwork ? [...defaultSysctls(config), ...interfaceSysctls(config)] : []),
    ...requestedSysctls(config),
    ...(ownNetwork ? [{ kind: 'loopback' } as const] : []),
    ...(config.init ? [{ kind: 'init' } as const] : []),
    ...planProcess({
      config,
      user,
      argv: config.argv,
      environment: environmentOf({
        hostname: config.hostname,
        home: user.home,
        tty: config.tty,
        given: [config.env, env],
      }),
      workdir: config.workdir || '/',
      createWorkdir: true,
      privileged: false,
      node,
    }),
  ];
}

export function planExec(input: {
  container: ContainerConfig;
  exec: ExecConfig;
  user: ResolvedUser;
  cgroup: CgroupPlan;
  node: NodeFacts;
  /** True for health probes, which end with the agent that started them. Other processes keep running. */
  killOnDisconnect: boolean;
}): ExecPlan {
  const { container, exec, user, cgroup, node } = input;
  return {
    killOnDisconnect: input.killOnDisconnect,
    operations: [
      ...cgroup.joins.map((join) => ({ kind: 'cgroup-join', ...join }) as const),
      enteredNamespaces(container),
      ...idMapsOf(container),
      {
        kind: 'stdio',
        tty: exec.tty,
        stdin: exec.attachStdin,
        stdinOnce: true,
        rows: exec.size?.rows || rowsDefault,
        columns: exec.size?.columns || columnsDefault,
      },
      ...planProcess({
        config: container,
        user,
        argv: exec.argv,
        environment: environmentOf({
          hostname: container.hostname,
          home: user.home,
          tty: exec.tty,
          given: [container.env, exec.env],
        }),
        workdir: exec.workdir || container.workdir || '/',
        createWorkdir: false,
        privileged: exec.privileged,
        node,
      }),
    ],
  };
}

function logOf({ log }: ContainerConfig, { logFile }: ContainerPaths): LaunchOperation[] {
  if (log.driver === 'none') return [];
  return [{ kind: 'log', path: logFile, fileBytesMax: log.fileBytesMax, filesMax: log.filesMax }];
}

function interfacesOf({ network }: ContainerConfig, routeTable?: number): (Interface | HostSysctl)[] {
  const links = network.interfaces.flatMap(kernelLinksOf);
  if (routeTable === undefined) return links.map((link) => ({ kind: 'interface', ...link }));
  return [
    ...links.map((link) => ({ kind: 'interface', ...link, routeTable }) as const),
    // Turn off the reverse path filter. It would look for the route to the container in the main table, and not find
    // it.
    ...links
      .filter(({ hostName }) => hostName !== '')
      .flatMap(({ hostName }) =>
        Object.entries(anySourceSysctls).map(([name, value]) => {
          return { kind: 'host-sysctl', name: `net/ipv4/conf/${hostName}/${name}`, value } as const;
        }),
      ),
  ];
}

/**
 * Docker's defaults: low ports and ping need no privileges, which is harmless in the container's own network namespace.
 */
function defaultSysctls({ userNamespace }: ContainerConfig): LaunchOperation[] {
  // In a user namespace, the range may contain only mapped groups.
  const lastGroup = (userNamespace?.gids[0]?.count ?? 2 ** 31) - 1;
  return [
    { kind: 'sysctl', name: 'net.ipv4.ip_unprivileged_port_start', value: '0', optional: true },
    { kind: 'sysctl', name: 'net.ipv4.ping_group_range', value: `0 ${lastGroup}`, optional: true },
  ];
}

function interfaceSysctls({ network }: ContainerConfig): LaunchOperation[] {
  return network.interfaces
    .flatMap(({ sysctls = {} }) => Object.entries(sysctls))
    .map(([name, value]) => ({ kind: 'sysctl', name, value, optional: false }) as const);
}

const ipcSysctls = new Set([
  'kernel.msgmax',
  'kernel.msgmnb',
  'kernel.msgmni',
  'kernel.sem',
  'kernel.shmall',
  'kernel.shmmax',
  'kernel.shmmni',
  'kernel.shm_rmid_forced',
]);

/** Throws for a sysctl that is not in one of the container's namespaces, because it would change the node. */
export function requestedSysctls(config: ContainerConfig): LaunchOperation[] {
  return Object.entries(config.sysctls).map(([name, value]) => {
    const dotted = name.replaceAll('/', '.');
    const isIpc = ipcSysctls.has(dotted) || dotted.startsWith('fs.mqueue.');
    if (isIpc && config.namespaces?.ipc === 'host')
      throw new EnxameError(
        'invalid-argument',
        `sysctl '${name}' is not allowed in the host's IPC namespace`,
      );
    const isOwn = isIpc || (ownsNetwork(config) && dotted.startsWith('net.'));
    if (!isOwn || dotted.includes('..')) {
      throw new EnxameError(
        'invalid-argument',
        `sysctl '${name}' is not allowed: it is not namespaced, so it would change the whole node`,
      );
    }
    return { kind: 'sysctl', name, value, optional: false };
  });
}

/** Returns the size of the client's terminal, if the client has sent it. */
function consoleSizeOf(config: ContainerConfig): { rows: number; columns: number } {
  const shown = config.inspect?.hostConfig as { ConsoleSize?: [number, number] } | undefined;
  const [rows, columns] = shown?.ConsoleSize ?? [0, 0];
  return rows > 0 && columns > 0 ? { rows, columns } : { rows: rowsDefault, columns: columnsDefault };
}

function isStdinOnce(config: ContainerConfig): boolean {
  const shown = config.inspect?.config;
  return typeof shown === 'object' && shown !== null && 'StdinOnce' in shown && shown.StdinOnce === true;
}
