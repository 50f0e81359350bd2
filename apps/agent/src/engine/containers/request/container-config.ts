/** Turns the body of `docker create` and the image's configuration into the runtime's configuration of a container. */
import { logLimitsOf, stringsOf } from '#libs/docker-api';
import type { Image } from '#libs/images';
import {
  nanosecondsPerMillisecond,
  stopGracePeriodDefault,
  type ContainerId,
  invalidArgument,
  serviceLabels,
  type Labelled,
} from '#libs/model';
import {
  containerHealthOf,
  externalRuntimes,
  readNodeDevices,
  requestedDevices,
  signalNumber,
  type ContainerConfig,
  type ContainerMount,
  type ContainerNamespaces,
  type ContainerNetwork,
  type RestartPolicy,
} from '#libs/runtime';
import { normalize } from 'node:path';
import { attachmentsOf } from '../../networks/attachment-requests.js';
import type { ContainerCreateDto, HostConfigDto, RestartPolicyDto } from './create-body.dto.js';
import { hostWithLinks, linkedEnvironment, shownLink, type ContainerLink } from './links.js';
import { joinedModes } from './namespaces.js';
import { resourcesOf, type MachineFacts } from './resources.js';
import { deviceRulesOf, devicesOf, securityOf } from './security.js';
import { shmBytesDefault, shownConfig, shownHostConfig, variableOf } from './shown-config.js';

export interface CreateInput {
  body: ContainerCreateDto;
  /** The HostConfig as `docker inspect` shows it. */
  shownHost: HostConfigDto;
  id: ContainerId;
  name: string;
  image: Pick<Image, 'id' | 'config'>;
  rootLayers: string[];
  mounts: ContainerMount[];
  network: ContainerNetwork;
  namespaces: ContainerNamespaces | undefined;
  links: readonly ContainerLink[];
  machine: MachineFacts & { hostname: string };
  hasLogPlugin(name: string): boolean;
  createdAtMs: number;
}

/** The built-in runtime's name in `--runtime`. Other names select an external runtime, except for `usualRuntimes`. */
const ownRuntime = 'enxame';
/**
 * The names that Compose files use for Docker's default runtime. They select the built-in runtime unless the node has
 * an external one of that name.
 */
const usualRuntimes = new Set(['runc', 'io.containerd.runc.v2']);

const hostnameLengthMax = 63;

export function configOf(input: CreateInput): ContainerConfig {
  const { body, image, id } = input;
  const host = body.HostConfig ?? {};
  const shown = shownConfig(body, image.config, id);
  const argv = [...(shown.Entrypoint ?? []), ...(shown.Cmd ?? [])];
  if (argv.length === 0) throw invalidArgument('no command specified');
  const health = containerHealthOf(shown['Healthcheck'] as ContainerCreateDto['Healthcheck']);
  // Probe a task early, because it takes no connections until it is healthy. Other containers keep Docker's schedule.
  if (health && body.Labels?.['com.docker.swarm.task.id']) health.probesEarly = true;
  const runtime = otherRuntimeOf(host);
  const restart = restartOf(host.RestartPolicy);
  const sharesName = host.UTSMode === 'host' || host.NetworkMode === 'host';
  const macAddress = attachmentsOf(host.NetworkMode || 'default', body)[0]?.macAddress;
  const linked = input.links.flatMap((link) => linkedEnvironment(input.name, link));
  const isSet = new Set(shown.Env.map(variableOf));
  const hostname = body.Hostname || (sharesName ? input.machine.hostname : id.slice(0, 12));
  return {
    id,
    name: input.name,
    labels: stringsOf(shown['Labels'] as Record<string, unknown>, 'Labels'),
    createdAtMs: input.createdAtMs,
    image: { id: image.id, reference: body.Image ?? '' },
    rootLayers: input.rootLayers,
    argv,
    env: [...linked.filter((entry) => !isSet.has(variableOf(entry))), ...shown.Env],
    workdir: String(shown['WorkingDir'] || '/'),
    user: String(shown['User']),
    groups: host.GroupAdd ?? [],
    hostname,
    ...(body.Domainname ? { domainName: body.Domainname } : {}),
    tty: body.Tty ?? false,
    openStdin: body.OpenStdin ?? false,
    stopSignal: String(shown['StopSignal'] ?? 'SIGTERM'),
    stopGraceMs: graceMsOf(body.StopTimeout),
    readOnlyRootfs: host.ReadonlyRootfs ?? false,
    init: host.Init ?? false,
    mounts: input.mounts,
    resources: resourcesOf(host, input.machine),
    security: securityOf(host),
    network: input.network,
    ...(input.namespaces === undefined ? {} : { namespaces: input.namespaces }),
    ...(host.Devices?.length ? { devices: devicesOf(host.Devices) } : {}),
    ...(host.DeviceCgroupRules?.length ? { deviceRules: deviceRulesOf(host.DeviceCgroupRules) } : {}),
    ...cdiDevicesOf(host),
    ...(typeof host.Umask === 'number' && { umask: host.Umask }),
    ...(host.CgroupParent ? { cgroupParent: cgroupParentOf(host.CgroupParent) } : {}),
    ...(runtime === undefined ? {} : { runtime }),
    ...(restart.name === 'no' ? {} : { restart }),
    ...(health === undefined ? {} : { health }),
    log: logLimitsOf(host.LogConfig?.Type || undefined, host.LogConfig?.Config ?? {}, (name) =>
      input.hasLogPlugin(name),
    ),
    oomScoreAdj: host.OomScoreAdj ?? 0,
    ulimits: (host.Ulimits ?? []).map(({ Name, Soft = 0, Hard = 0 }) => ({
      name: Name,
      soft: Soft,
      hard: Hard,
    })),
    sysctls: stringsOf(host.Sysctls, 'HostConfig.Sysctls'),
    shmBytes: host.IpcMode === 'none' ? 0 : host.ShmSize || shmBytesDefault,
    inspect: {
      config: {
        ...shown,
        Hostname: hostname,
        ...(macAddress === undefined ? {} : { MacAddress: macAddress }),
      },
      hostConfig: {
        ...shownHostConfig(input.shownHost),
        ...joinedModes(input.namespaces),
        Links: input.links.length === 0 ? null : input.links.map((link) => shownLink(input.name, link)),
      },
    },
  };
}

function cdiDevicesOf({ DeviceRequests: requests }: HostConfigDto): Pick<ContainerConfig, 'cdiDevices'> {
  return requests?.length ? { cdiDevices: requestedDevices(requests, readNodeDevices()) } : {};
}

/** Returns the external runtime's name, or undefined for the built-in runtime. */
export function otherRuntimeOf({ Runtime: name }: HostConfigDto): string | undefined {
  if (!name || name === ownRuntime) return undefined;
  return usualRuntimes.has(name) && !externalRuntimes().has(name) ? undefined : name;
}

/** Runs the checks that need no image and no state. Throws `invalid-argument` with Docker's messages. */
export function checkRequest(body: ContainerCreateDto): void {
  const host: HostConfigDto = body.HostConfig ?? {};
  if (body.WorkingDir && !body.WorkingDir.startsWith('/')) {
    throw invalidArgument(
      `the working directory '${body.WorkingDir}' is invalid, it needs to be an absolute path`,
    );
  }
  checkHostname(body.Hostname ?? '');
  if (body.StopSignal) signalNumber(body.StopSignal);
  for (const entry of body.Env ?? []) {
    if (entry === '' || entry.startsWith('='))
      throw invalidArgument(`invalid environment variable: ${entry}`);
  }
  checkHealth(body.Healthcheck);
  if (Object.hasOwn(host.Annotations ?? {}, ''))
    throw invalidArgument('invalid Annotations: the empty string is not permitted as an annotation key');
  const restart = restartOf(host.RestartPolicy);
  if (host.AutoRemove && restart.name !== 'no')
    throw invalidArgument("can't create 'AutoRemove' container with restart policy");
  if ((host.ShmSize ?? 0) < 0) throw invalidArgument('SHM size can not be less than 0');
  const score = host.OomScoreAdj ?? 0;
  if (score < -1000 || score > 1000)
    throw invalidArgument(`Invalid value ${score}, range for oom score adj is [-1000, 1000]`);
  const runtime = otherRuntimeOf(host);
  if (runtime !== undefined && !externalRuntimes().has(runtime))
    throw invalidArgument(`unknown or invalid runtime name: ${runtime}`);
  if (host.Isolation && host.Isolation.toLowerCase() !== 'default')
    throw invalidArgument(`invalid isolation '${host.Isolation}' on linux`);
  for (const name of Object.keys(host.StorageOpt ?? {}))
    throw invalidArgument(
      `--storage-opt is supported only for overlay over xfs with 'pquota' mount option: ${name}`,
    );
  cdiDevicesOf(host);
  if (((host.Umask ?? 0) & ~0o777) !== 0) throw invalidArgument('invalid Umask: must be from 0 to 0777');
  if (host.NetworkMode === 'host') {
    if (host.Links?.length) throw invalidArgument(hostWithLinks);
    for (const name of Object.keys(host.Sysctls ?? {})) {
      if (name.startsWith('net.'))
        throw invalidArgument(`sysctl '${name}' not allowed in host network namespace`);
    }
  }
}

/** Returns warnings about options that the container's network mode ignores. */
export function networkWarningsOf({ NetworkMode: mode, PortBindings: ports }: HostConfigDto): string[] {
  return mode === 'host' && Object.keys(ports ?? {}).length > 0
    ? ['Published ports are discarded when using host network mode']
    : [];
}

function checkHostname(hostname: string): void {
  if (hostname.length > hostnameLengthMax || !/^[a-zA-Z0-9_.-]*$/.test(hostname))
    throw invalidArgument(`invalid hostname: ${hostname}`);
}

function checkHealth(health: ContainerCreateDto['Healthcheck']): void {
  if (!health) return;
  const least = 1_000_000;
  for (const name of ['Interval', 'Timeout', 'StartPeriod', 'StartInterval'] as const) {
    const value = health[name] ?? 0;
    if (value !== 0 && value < least) throw invalidArgument(`${name} in Healthcheck cannot be less than 1ms`);
  }
  if ((health.Retries ?? 0) < 0) throw invalidArgument('Retries in Healthcheck cannot be negative');
}

/** Parses a restart policy by Docker's rules. Throws `invalid-argument`. */
export function restartOf(policy: RestartPolicyDto | null | undefined): RestartPolicy {
  const name = policy?.Name ?? '';
  const retriesMax = policy?.MaximumRetryCount ?? 0;
  switch (name) {
    case '':
      return { name: 'no', retriesMax: 0 };
    case 'no':
    case 'always':
    case 'unless-stopped':
      if (retriesMax !== 0) {
        const negative = retriesMax < 0 ? ' and cannot be negative' : '';
        throw invalidArgument(
          `invalid restart policy: maximum retry count can only be used with 'on-failure'${negative}`,
        );
      }
      return { name, retriesMax };
    case 'on-failure':
      if (retriesMax < 0)
        throw invalidArgument('invalid restart policy: maximum retry count cannot be negative');
      return { name, retriesMax };
    default:
      throw invalidArgument(
        `invalid restart policy: unknown policy '${name}'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'`,
      );
  }
}

/** Normalizes the path of a parent cgroup. `..` cannot leave the root, and a relative path starts at the root. */
function cgroupParentOf(path: string): string {
  return normalize(`/${path}`).replace(/\/+$/, '');
}

function graceMsOf(seconds: number | null | undefined): number {
  if (seconds === undefined || seconds === null) return stopGracePeriodDefault / nanosecondsPerMillisecond;
  return seconds < 0 ? -1 : seconds * 1_000;
}

/** Converts the `host:ip` of `--add-host` to a line of /etc/hosts. `host-gateway` is replaced with `gateway`. */
export function hostLineOf(text: string, gateway: string): string {
  const at = text.search(/[:=]/);
  const given = at < 1 ? '' : text.slice(at + 1).replace(/^\[(.*)\]$/, '$1');
  const address = given === 'host-gateway' ? gateway : given;
  if (!/^[0-9a-fA-F:.]+$/.test(address)) throw invalidArgument(`bad format for add-host: "${text}"`);
  return `${address} ${text.slice(0, at)}`;
}

export function labelWarningsOf(container: Labelled): string[] {
  const { sites } = serviceLabels.http;
  if (!sites.isSetOn(container)) return [];
  return [
    `The label ${sites.name} has no effect on a container. The gateway serves only services: use "docker service create" or "enxame deploy"`,
  ];
}
