/** Builds a node's configuration from its settings, with defaults from the machine for omitted settings. */
import {
  parseBytes,
  type ApiListener,
  type BuildCacheLimit,
  type NodeConfig,
  type TransferLimits,
} from '#libs/model';
import type { Machine } from './machine.js';
import { parseApiAddress, type SettingName } from './settings.js';

/** Each value has already passed its rule in `settings.ts`. This file checks how the values fit together. */
export type Settings = Partial<Record<SettingName, unknown>>;

export type Fault = { setting: SettingName; words: string };
export class SettingsFault extends Error {
  constructor(readonly fault: Fault) {
    super(`${fault.setting} ${fault.words}`);
  }
}

export const usualSocket = '/run/docker.sock';
/** The node always listens here, whatever else is installed or configured. */
export const nodeSocket = '/run/enxame/docker.sock';

/**
 * The tag, gateway and packet marks that this machine's node uses in the kernel. Local clusters (`enxame dev up`) use
 * different ones.
 */
const network = { tag: 'node', linkLocalGateway: '169.254.1.254', markBase: 0x0df00000 };

export function nodeConfigOf(settings: Settings, machine: Machine): NodeConfig {
  const runDir = textOf(settings['exec-root']) ?? '/run/enxame/node';
  const isUsualSocketTaken = machine.hasDockerd && !machine.keepsUsualSocket;
  const listeners = listenersOf(settings, isUsualSocketTaken ? nodeSocket : usualSocket);
  const level = settings.debug === true ? 'debug' : textOf(settings['log-level']);
  return {
    clusterName: 'enxame',
    nodeName: machine.hostname,
    stateDir: textOf(settings['data-root']) ?? '/var/lib/enxame',
    runDir,
    apiSocket: nodeSocket,
    apiGroup: textOf(settings.group) ?? 'docker',
    apiListeners: listeners.filter((one) => one.kind === 'tcp' || one.path !== nodeSocket),
    ...present('publicApi', publicApiOf(settings)),
    managerSocket: `${runDir}/manager.sock`,
    address: advertisedAddress(textOf(settings['swarm-default-advertise-addr']), machine),
    ...(settings['swarm-default-advertise-addr'] ? {} : { followsMachine: true }),
    clusterPort: 2377,
    enginePort: 2378,
    membership: { kind: 'none' },
    cgroupParent: '/enxame/node',
    network: { ...network, ...present('own', ownNetworksOf(settings)) },
    labels: (settings.labels as string[] | undefined) ?? [],
    ...present(
      'deviceDirectories',
      (settings['features'] as { cdi?: boolean } | undefined)?.cdi === false
        ? []
        : (settings['cdi-spec-dirs'] as string[] | undefined),
    ),
    ...present('genericResources', settings['node-generic-resources'] as string[] | undefined),
    insecureRegistries: (settings['insecure-registries'] as string[] | undefined) ?? [],
    registryMirrors: (settings['registry-mirrors'] as string[] | undefined) ?? [],
    ...(settings['metrics-addr'] === undefined ? {} : { metricsAddress: settings['metrics-addr'] as string }),
    ...present('telemetryUrl', textOf(settings.redis)),
    ...present('imageCleanupThreshold', settings['image-cleanup-threshold'] as number | undefined),
    ...present('proxies', proxiesOf(settings.proxies as Record<string, string> | undefined)),
    ...present('usernsRemap', textOf(settings['userns-remap']) || undefined),
    ...present('buildCache', buildCacheOf(settings.builder as BuilderSettings | undefined)),
    ...present('encryption', settings.encryption as NodeConfig['encryption']),
    ...present('publishAddress', textOf(settings.ip)),
    transfers: transfersOf(settings),
    runtimes: runtimesOf(settings),
    ...present('shutdownTimeoutMs', secondsOf(settings['shutdown-timeout'])),
    containerDefaults: containerDefaultsOf(settings),
    logLevel: level === 'fatal' ? 'error' : ((level as NodeConfig['logLevel'] | undefined) ?? 'info'),
  };
}

function textOf(value: unknown): string | undefined {
  return value as string | undefined;
}

function present<Name extends string, Value>(name: Name, value: Value | undefined): { [N in Name]?: Value } {
  return (value === undefined ? {} : { [name]: value }) as { [N in Name]?: Value };
}

function advertisedAddress(wanted: string | undefined, machine: Machine): string {
  if (!wanted) return machine.address;
  return machine.addressOf(wanted) ?? wanted;
}

function publicApiOf(settings: Settings): NodeConfig['publicApi'] {
  const [certificate, key] = [textOf(settings['api-tlscert']), textOf(settings['api-tlskey'])];
  if (certificate !== undefined && key === undefined)
    throw new SettingsFault({ setting: 'api-tlscert', words: 'needs api-tlskey' });
  if (key !== undefined && certificate === undefined)
    throw new SettingsFault({ setting: 'api-tlskey', words: 'needs api-tlscert' });
  const api = {
    ...parseApiAddress(textOf(settings['api-addr']) ?? ''),
    ...present('names', settings['api-names'] as string[] | undefined),
    ...(certificate && key ? { tls: { certificate, key } } : {}),
  };
  return Object.keys(api).length === 0 ? undefined : api;
}

function proxiesOf(given: Record<string, string> | undefined): NodeConfig['proxies'] {
  if (given === undefined) return undefined;
  return {
    ...present('httpProxy', given['http-proxy']),
    ...present('httpsProxy', given['https-proxy']),
    ...present('noProxy', given['no-proxy']),
  };
}

function ownNetworksOf(settings: Settings): NodeConfig['network']['own'] {
  const own = {
    ...present('bridgeAddress', textOf(settings.bip) || undefined),
    ...(settings.ipv6 === true ? { bridgeIpv6: present('subnet', textOf(settings['fixed-cidr-v6'])) } : {}),
    ...(settings.bridge === 'none' ? { hasNoBridge: true as const } : {}),
    ...present('bridgeMtu', (settings.mtu as number | undefined) || undefined),
    ...(settings.icc === false ? { isBridgeClosed: true } : {}),
    ...present(
      'addressPools',
      settings['default-address-pools'] as { base: string; size: number }[] | undefined,
    ),
    ...present(
      'driverOptions',
      settings['default-network-opts'] as Record<string, Record<string, string>> | undefined,
    ),
  };
  return Object.keys(own).length === 0 ? undefined : own;
}

/** 0 stands for no limit, as with dockerd. */
function transfersOf(settings: Settings): TransferLimits {
  const limit = (value: unknown): number | undefined =>
    value === 0 ? Number.MAX_SAFE_INTEGER : (value as number);
  return {
    ...present('downloadsMax', limit(settings['max-concurrent-downloads'])),
    ...present('uploadsMax', limit(settings['max-concurrent-uploads'])),
    ...present('attemptsMax', settings['max-download-attempts'] as number | undefined),
  };
}

interface BuilderSettings {
  gc?: Record<string, unknown> & { enabled?: boolean; policy?: Record<string, unknown>[] };
}

/** Accepts both the old and the new name that Docker has for a size, such as `keepStorage` and `reservedSpace`. */
function buildCacheOf({ gc }: BuilderSettings = {}): BuildCacheLimit[] | undefined {
  if (gc === undefined) return undefined;
  if (gc.enabled === false) return [];
  const sizesIn = (
    from: Record<string, unknown>,
    named: (name: string) => string,
  ): Partial<BuildCacheLimit> => {
    const size = (...names: string[]): number | undefined => {
      const value = names.map((name) => from[named(name)]).find((one) => one !== undefined);
      return value === undefined ? undefined : bytesOf(value) || undefined;
    };
    return {
      ...present('reservedBytes', size('reservedSpace', 'keepStorage')),
      ...present('usedBytesMax', size('maxUsedSpace')),
      ...present('freeBytesMin', size('minFreeSpace')),
    };
  };
  if (gc.policy !== undefined && gc.policy.length > 0)
    return gc.policy.map((one) => ({ filters: filtersOf(one['filter']), ...sizesIn(one, (name) => name) }));
  const usual = sizesIn(gc, (name) => `default${name[0]?.toUpperCase()}${name.slice(1)}`);
  return Object.keys(usual).length === 0 ? undefined : [{ filters: {}, ...usual }];
}

/** Accepts `["unused-for=48h"]`, or the API's encoding of filters: `{"unused-for": {"48h": true}}`. */
function filtersOf(given: unknown = []): Record<string, string[]> {
  const pairs = Array.isArray(given)
    ? given.map((one: string) => [one.slice(0, one.indexOf('=')), one.slice(one.indexOf('=') + 1)] as const)
    : Object.entries(given as object).flatMap(([name, values]) =>
        Object.keys(values as object).map((value) => [name, value] as const),
      );
  const filters: Record<string, string[]> = {};
  for (const [name, value] of pairs) (filters[name] ??= []).push(value);
  return filters;
}

function runtimesOf({ runtimes = {} }: Settings): Record<string, string> {
  const entries = Object.entries(runtimes as Record<string, { path: string }>);
  return Object.fromEntries(entries.map(([name, { path }]) => [name, path]));
}

function secondsOf(value: unknown): number | undefined {
  return value === undefined ? undefined : (value as number) * 1000;
}

/** Returns the defaults for options that a container does not set, in the form of Docker's `HostConfig`. */
function containerDefaultsOf(settings: Settings): Record<string, unknown> {
  const log = { Type: settings['log-driver'] ?? 'json-file', Config: settings['log-opts'] ?? {} };
  const profile = textOf(settings['seccomp-profile']);
  const security = [
    ...(settings['no-new-privileges'] === true ? ['no-new-privileges'] : []),
    ...(profile && profile !== 'builtin' ? [`seccomp=${profile}`] : []),
  ];
  const defaults = {
    LogConfig: settings['log-driver'] || settings['log-opts'] ? log : undefined,
    Dns: settings.dns,
    DnsSearch: settings['dns-search'],
    DnsOptions: settings['dns-opts'],
    Init: settings.init,
    Runtime: settings['default-runtime'],
    ShmSize: settings['default-shm-size'] === undefined ? undefined : bytesOf(settings['default-shm-size']),
    Ulimits: settings['default-ulimits'] && ulimitsOf(settings['default-ulimits']),
    CgroupnsMode: settings['default-cgroupns-mode'],
    IpcMode: settings['default-ipc-mode'],
    CgroupParent: settings['cgroup-parent'],
    SecurityOpt: security.length > 0 ? security : undefined,
  };
  return Object.fromEntries(Object.entries(defaults).filter(([, value]) => value !== undefined));
}

function ulimitsOf(given: unknown): { Name: string; Soft: number; Hard: number }[] {
  return Object.entries(given as Record<string, { Soft: number; Hard: number }>).map(
    ([Name, { Soft, Hard }]) => ({ Name, Soft, Hard }),
  );
}

/**
 * The setting has already been validated. Unlike other sizes, it may have any whitespace before its unit, or an `i`
 * without a unit.
 */
function bytesOf(size: unknown): number {
  return typeof size === 'number' ? size : (parseBytes(String(size).replace(/[\si]/gi, '')) ?? 0);
}

function listenersOf(settings: Settings, usual: string): ApiListener[] {
  const hosts = (settings.hosts as string[] | undefined) ?? [];
  return (hosts.length > 0 ? hosts : ['fd://']).map((host) => {
    // `fd://` means Docker's systemd socket, which is at the default path, so the node listens on its default path.
    if (host.startsWith('fd://')) return { kind: 'unix', path: usual };
    if (host.startsWith('unix://')) return { kind: 'unix', path: host.slice('unix://'.length) };
    return tcpListener(host, settings);
  });
}

const portWithTls = 2376;
const portWithoutTls = 2375;

function tcpListener(host: string, settings: Settings): ApiListener {
  // dockerd's rules: any `tlsverify` turns TLS on, and an absent one takes the value of `tls`.
  const hasTls = settings.tlsverify !== undefined || settings.tls === true;
  const verifies = hasTls && settings.tlsverify !== false;
  const [, name = '', port] = /^tcp:\/\/(\[.*\]|[^:]*)(?::(\d+))?$/.exec(host) ?? [];
  const address = name.replace(/^\[(.*)\]$/, '$1') || '127.0.0.1';
  if (!hasTls && settings.tls !== false && !/^(127(\.\d+){3}|::1|localhost)$/.test(address)) {
    const words = `opens ${host} without authentication, which gives root access to anyone who can reach that address. Set "tlsverify": true with tlscacert, tlscert and tlskey, or set "tls": false to accept the risk`;
    throw new SettingsFault({ setting: 'hosts', words });
  }
  const files = {
    certificate: textOf(settings.tlscert) ?? '/etc/docker/cert.pem',
    key: textOf(settings.tlskey) ?? '/etc/docker/key.pem',
    ...(verifies ? { clientAuthority: textOf(settings.tlscacert) ?? '/etc/docker/ca.pem' } : {}),
  };
  return {
    kind: 'tcp',
    address,
    port: port === undefined ? (hasTls ? portWithTls : portWithoutTls) : Number(port),
    ...(hasTls ? { tls: files } : {}),
  };
}
