/** The container that a plugin runs in. */
import { invalidArgument, type ContainerId } from '#libs/model';
import type { ContainerConfig, ContainerDevice, ContainerMount } from '#libs/runtime';
import { join } from 'node:path';
import { tmpfsOf } from '../containers/request/tmpfs-options.js';
import type { PluginMount } from './plugin-config.js';
import type { PluginRecord } from './plugin-disk.js';
import { propagations } from '../containers/request/mount-rules.js';

/** A plugin's directories on the node. */
export interface PluginPlaces {
  /** The plugin's root file system. */
  root: string;
  /** Holds the plugin's socket. */
  run: string;
  /** Holds the pipes through which a log plugin receives logs. */
  logs: string;
  /** Where the plugin's mounts are propagated to on the node. */
  propagated: string;
  /** Stands in for `/var/lib/docker/plugins`, where many plugins keep their state. */
  state: string;
}

/** Where plugins have their socket, and where Docker's log plugins have their pipes. */
export const socketFolder = '/run/docker/plugins';
export const logFolder = '/run/docker/logging';
export const dockerPlugins = '/var/lib/docker/plugins';
const variables = ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'];
const stopGraceMs = 10_000;
const logBytesMax = 1024 * 1024;

/** Throws `invalid-argument` for an invalid mount. */
export function containerOfPlugin(
  { id, name, config, settings }: PluginRecord,
  places: PluginPlaces,
  given: { devices: ContainerDevice[]; createdAtMs: number },
): ContainerConfig {
  const argv = [...config.Entrypoint, ...settings.Args];
  if (argv.length === 0) throw invalidArgument(`cannot start plugin ${name}: its config has no Entrypoint`);
  const isOfHost = config.Network.Type === 'host';
  return {
    id: id as string as ContainerId,
    name: `plugin-${id}`,
    isPlugin: true,
    labels: {},
    createdAtMs: given.createdAtMs,
    image: { id: '', reference: name },
    rootLayers: [places.root],
    argv,
    env: [...variables, ...settings.Env],
    workdir: config.WorkDir || '/',
    user: '',
    groups: [],
    hostname: id.slice(0, 12),
    tty: false,
    openStdin: false,
    stopSignal: 'SIGTERM',
    stopGraceMs,
    readOnlyRootfs: false,
    init: false,
    mounts: [
      bind(places.run, socketFolder),
      bind(places.logs, logFolder),
      ...(config.PropagatedMount === ''
        ? []
        : [{ ...bind(places.propagated, config.PropagatedMount), propagation: 'rshared' }]),
      // An empty source marks an optional mount that the user has not set.
      ...settings.Mounts.filter(({ Source, Type }) => Source !== '' || Type === 'tmpfs').map((mount) =>
        mountOf(mount, places),
      ),
    ],
    resources: {},
    security: {
      capabilitiesAdd: config.Linux.Capabilities ?? [],
      capabilitiesDrop: [],
      // As in Docker, a plugin is limited only by the privileges that were granted to it.
      seccomp: { mode: 'unconfined' },
      appArmorProfile: 'unconfined',
      noNewPrivileges: false,
      privileged: false,
    },
    network: {
      mode: isOfHost ? 'host' : 'none',
      interfaces: [],
      nameservers: [],
      searchDomains: [],
      resolverOptions: [],
      hosts: [],
    },
    namespaces: {
      user: 'host',
      ...(config.PidHost ? { pid: 'host' } : {}),
      ...(config.IpcHost ? { ipc: 'host' } : {}),
    },
    devices: given.devices,
    ...(config.Linux.AllowAllDevices ? { deviceRules: ['a *:* rwm'] } : {}),
    restart: { name: 'always', retriesMax: 0 },
    log: { fileBytesMax: logBytesMax, filesMax: 2 },
    oomScoreAdj: 0,
    ulimits: [],
    sysctls: {},
    shmBytes: 64 * 1024 * 1024,
  };
}

function bind(source: string, target: string): Extract<ContainerMount, { type: 'bind' }> {
  return { type: 'bind', source, target, readOnly: false, recursive: true };
}

function mountOf(
  { Name, Source, Destination, Type, Options }: PluginMount,
  places: PluginPlaces,
): ContainerMount {
  const options = Options ?? [];
  const target = Destination;
  if (!target.startsWith('/'))
    throw invalidArgument(`invalid plugin mount "${Name}": the destination must be an absolute path`);
  if (Type === 'tmpfs') return tmpfsOf(target, options.join(','));
  const recursive = options.includes('rbind');
  if (Type !== 'bind' && !recursive && !options.includes('bind'))
    throw invalidArgument(
      `invalid plugin mount "${Name}": the mount type must be "bind" or "tmpfs", not "${Type}"`,
    );
  if (Source === null) throw invalidArgument('mount source is not specified');
  const isState = `${Source}/`.startsWith(`${dockerPlugins}/`);
  const propagation = options.find((option) => propagations.has(option));
  return {
    type: 'bind',
    source: isState ? join(places.state, Source.slice(dockerPlugins.length)) : Source,
    target,
    readOnly: options.includes('ro'),
    recursive,
    ...(propagation === undefined ? {} : { propagation }),
  };
}
