/**
 * The allowlist for services and networks that non-admins write. Every field is listed with its rule, and an unlisted
 * field is rejected. So a field that is added to the API later needs the admin role until it has been reviewed. Pure.
 * The lists follow the "baseline" level of Kubernetes' Pod Security Standards.
 */
import {
  deviceClassesOf,
  hooksIn,
  hostConfigLabel,
  publicApiPort,
  type ClusterView,
  type DeviceRequest,
  type NetworkSpec,
  type ServiceSpec,
  type TaskSpec,
} from '#libs/model';
import { isEmpty } from '../../../objects/services/admission/scaled-spec.js';

/** Returns what is not allowed in the value at `path`, such as "a bind mount (TaskTemplate.ContainerSpec.Mounts[0].Type)". */
type Rule = (value: unknown, path: string, view: ClusterView) => string | undefined;

const any: Rule = () => undefined;

function never(what: string): Rule {
  return (value, path) => (isEmpty(value) ? undefined : `${what} (${path})`);
}

function only<T>(allowed: (value: T) => boolean, what: (value: T) => string): Rule {
  return (value, path) => (allowed(value as T) ? undefined : `${what(value as T)} (${path})`);
}

function oneOf(values: readonly string[], what: string): Rule {
  return only<string>(
    (value) => value === '' || values.includes(value),
    (value) => `${what} ${value}`,
  );
}

function first<T>(items: Iterable<T>, refusal: (item: T) => string | undefined): string | undefined {
  for (const item of items) {
    const found = refusal(item);
    if (found !== undefined) return found;
  }
  return undefined;
}

function each(rule: Rule): Rule {
  return (list, path, view) =>
    first((list as unknown[]).entries(), ([at, item]) => rule(item, `${path}[${at}]`, view));
}

/** A rule for a map. It checks only the keys, so that no value appears in a message. */
function keys(allowed: (key: string) => boolean, what: string): Rule {
  return (map, path) =>
    first(Object.keys(map as object), (key) => (allowed(key) ? undefined : `${what} ${key} (${path})`));
}

/** `free` names the fields that may have any value. */
function fields(free: string, rules: Readonly<Record<string, Rule>> = {}): Rule {
  const all = new Map([
    ...free.split(' ').map((name): [string, Rule] => [name, any]),
    ...Object.entries(rules),
  ]);
  const unlisted = never('a field that is reserved for admins');
  return (object, path, view) =>
    first(Object.entries(object as object), ([name, value]: [string, unknown]) =>
      value === undefined || value === null
        ? undefined
        : (all.get(name) ?? unlisted)(value, path ? `${path}.${name}` : name, view),
    );
}

/** Docker's default set without NET_RAW. Adding these back after `cap_drop: ALL` is common. */
const capabilities =
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETFCAP SETGID SETPCAP SETUID SYS_CHROOT'.split(
    ' ',
  );
/** Each of these affects only the container's own namespaces. */
const sysctls =
  /^(kernel\.shm_rmid_forced|net\.core\.somaxconn|net\.ipv4\.(ip_local_port_range|ip_local_reserved_ports|ip_unprivileged_port_start|ping_group_range|tcp_(syncookies|fin_timeout|keepalive_(time|intvl|probes)|rmem|wmem)))$/;
const logOptions = ['max-size', 'max-file', 'compress', 'mode', 'max-buffer-size', 'tag', 'labels', 'env'];
/** A published port takes that port's traffic on the nodes: ssh, DNS, Docker's and the cluster's own. */
const nodePorts = [22, 53, 2375, 2376, 2377, 2378, 4789, publicApiPort];

const mount = fields('Target Source ReadOnly Consistency ImageOptions', {
  Type: only<string>(
    (type) => ['volume', 'tmpfs', 'image'].includes(type),
    (type) => `a ${type} mount`,
  ),
  VolumeOptions: fields('NoCopy Labels Subpath', {
    DriverConfig: fields('', {
      Name: oneOf(['local'], 'the volume driver'),
      Options: keys(() => false, 'the volume driver option'),
    }),
  }),
  TmpfsOptions: fields('SizeBytes Mode', {
    Options: each(
      only(
        (option) => ['exec', 'noexec'].includes(String(option)),
        () => 'this tmpfs option',
      ),
    ),
  }),
});

/** The settings in the host config label that affect only the container itself. */
const hostSettings = new Map<string, (value: unknown) => boolean>([
  ...['ShmSize', 'CpuShares', 'CpuQuota', 'CpuPeriod', 'MemoryReservation', 'PidsLimit', 'Umask'].map(
    (name) => [name, Number.isInteger] as const,
  ),
  ['CpusetCpus', (value) => typeof value === 'string' && /^[\d,-]*$/.test(value)],
  [
    'DeviceRequests',
    (value) => (value as DeviceRequest[]).flatMap(deviceClassesOf).every((name) => name === 'gpu'),
  ],
  ['CgroupnsMode', (value) => value === 'private'],
  ['IpcMode', (value) => value === 'private' || value === 'shareable' || value === 'none'],
]);

/**
 * Checks the settings in the host config label. Unlike `fields`, it checks empty values too, because `"MaskedPaths":
 * []` uncovers the node's /proc.
 */
const containerLabels: Rule = (labels, path) => {
  const text = (labels as Record<string, string>)[hostConfigLabel];
  if (text === undefined) return undefined;
  const place = `the label ${hostConfigLabel} (${path})`;
  try {
    return first(Object.entries(JSON.parse(text) as object), ([name, value]) =>
      hostSettings.get(name)?.(value) ? undefined : `the setting ${name.slice(0, 64)} in ${place}`,
    );
  } catch {
    return `a value that is not a JSON object in ${place}`;
  }
};

const container = fields(
  'Image Command Args Hostname Dir User Groups TTY OpenStdin ReadOnly StopSignal StopGracePeriod Healthcheck ' +
    'Hosts DNSConfig Secrets Configs Isolation Init CapabilityDrop',
  {
    Labels: containerLabels,
    Env: only<string[]>(
      (variables) =>
        ![...hooksIn(variables, 'postStart'), ...hooksIn(variables, 'preStop')].some(
          ({ privileged }) => privileged,
        ),
      () => 'a privileged hook',
    ),
    Mounts: each(mount),
    CapabilityAdd: each(
      only<string>(
        (name) => capabilities.includes(name.toUpperCase().replace(/^CAP_/, '')),
        (name) => `the added capability ${name}`,
      ),
    ),
    Privileges: fields('NoNewPrivileges', {
      Seccomp: fields('', {
        Mode: oneOf(['default'], 'the seccomp mode'),
        Profile: never('a seccomp profile'),
      }),
      AppArmor: fields('', { Mode: oneOf(['default'], 'the AppArmor mode') }),
      SELinuxContext: never('SELinux options'),
    }),
    Sysctls: keys((key) => sysctls.test(key), 'the sysctl'),
    Ulimits: each(
      fields('Soft Hard', { Name: oneOf(['core', 'memlock', 'nofile', 'nproc', 'stack'], 'the ulimit') }),
    ),
    OomScoreAdj: only<number>(
      (score) => score >= 0,
      () => 'a negative OOM score',
    ),
  },
);

const overlayNetwork: Rule = (target, path, view) => {
  const spec = view.networks.get(target as string)?.spec;
  const isOverlay = spec !== undefined && (spec.Driver ?? 'overlay') === 'overlay';
  return isOverlay
    ? undefined
    : `the network ${spec?.Name ?? target}, which is not an overlay network (${path})`;
};

const template = fields('Resources RestartPolicy Placement ForceUpdate', {
  ContainerSpec: container,
  Runtime: oneOf(['container'], 'the runtime'),
  PluginSpec: never('a plugin'),
  Networks: each(
    fields('Aliases', { Target: overlayNetwork, DriverOpts: keys(() => false, 'the network option') }),
  ),
  LogDriver: fields('', {
    Name: oneOf(['json-file', 'local', 'none'], 'the log driver'),
    Options: keys((key) => logOptions.includes(key), 'the log option'),
  }),
});

const service = fields('Name Labels Mode UpdateConfig RollbackConfig', {
  TaskTemplate: template,
  EndpointSpec: fields('Mode', {
    Ports: each(
      fields('Name Protocol TargetPort PublishMode', {
        PublishedPort: only<number>(
          (port) => !nodePorts.includes(port),
          (port) => `the published port ${port}, which the nodes themselves use`,
        ),
      }),
    ),
  }),
});

const network = fields('Name Labels Internal Attachable EnableIPv6', {
  Driver: oneOf(['overlay'], 'the network driver'),
  Ingress: never('the ingress network'),
  // A chosen subnet could cover the addresses of nodes or of other systems, and attract their traffic.
  IPAM: fields('', { Driver: oneOf(['default'], 'the IPAM driver'), Config: never('a custom subnet') }),
  Options: keys((key) => ['encrypted', 'com.docker.network.driver.mtu'].includes(key), 'the network option'),
});

/** `spec` must have its defaults filled in: a mount without a type is a bind mount. */
export function serviceRefusal(view: ClusterView, spec: ServiceSpec): string | undefined {
  return service(spec, '', view);
}

export function templateRefusal(view: ClusterView, spec: TaskSpec): string | undefined {
  return template(spec, 'TaskTemplate', view);
}

export function networkRefusal(view: ClusterView, spec: NetworkSpec): string | undefined {
  return network(spec, '', view);
}
