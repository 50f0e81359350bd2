/**
 * The fields of `/etc/enxame/config.json`, which follow Docker's daemon.json, each with its meaning and its valid
 * values. `docs/reference/configuration.md` has the same table.
 */
import { drivers, parseGenericResources, trafficEncryptions } from '#libs/model';
import { isIP, isIPv4 } from 'node:net';

export interface Rule {
  /** The text of the error, starting with "must be". */
  words: string;
  holds(value: unknown): boolean;
}

export interface Setting {
  rule: Rule;
  /**
   * `works`: has the same effect as in Docker. `own`: exists only in Enxame. `always`: Enxame behaves the same whatever
   * the value is.
   */
  state: 'works' | 'own' | 'always';
  meaning: string;
  /** Applied on SIGHUP, without a restart. */
  reloads?: true;
  /** Returns a warning for the log if the value asks for something that Enxame does not do. */
  objection?(value: unknown): string | undefined;
  /** Not taken from daemon.json while a dockerd uses that file: two engines cannot share the value. */
  exclusive?: true;
}

function rule(words: string, holds: (value: unknown) => boolean): Rule {
  return { words: `must be ${words}`, holds };
}

const isText = (value: unknown): value is string => typeof value === 'string';
const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const listOf = (words: string, holds: (text: string) => boolean): Rule =>
  rule(
    `a list of ${words}`,
    (value) => Array.isArray(value) && value.every((one) => isText(one) && holds(one)),
  );
const oneOf = (...words: string[]): Rule =>
  rule(
    words
      .map((word) => `"${word}"`)
      .join(', ')
      .replace(/, ([^,]+)$/, ' or $1'),
    (value) => isText(value) && words.includes(value),
  );
const isCidr = (text: string): boolean =>
  /^[\d.]+\/([0-9]|[12]\d|3[0-2])$/.test(text) && isIPv4(text.split('/')[0] ?? '');

/** An IPv6 subnet in CIDR form, /120 or larger. */
const isIpv6Cidr = (text: string): boolean => {
  const [address = '', length = ''] = text.split('/');
  return isIP(address) === 6 && /^\d{1,3}$/.test(length) && Number(length) <= 120;
};

const flag = rule('true or false', (value) => typeof value === 'boolean');
const text = rule('a string', isText);
const texts = listOf('strings', () => true);
const path = rule('an absolute path', (value) => isText(value) && value.startsWith('/'));
const count = rule('a non-negative integer', (value) => Number.isInteger(value) && (value as number) >= 0);
const textsByName = rule(
  'an object of strings',
  (value) => isRecord(value) && Object.values(value).every(isText),
);
const size = rule(
  'a size such as 64M',
  (value) => typeof value === 'number' || (isText(value) && /^\d+(\.\d+)?\s*([kmgt]?i?b?)$/i.test(value)),
);
/** Docker's built-in log drivers that Enxame lacks. Any other unknown name is assumed to be a plugin. */
const absentLogDrivers = ['awslogs', 'gcplogs', 'splunk'];
const logDriver = rule(
  `${drivers.Log.map((name) => `"${name}"`).join(', ')} or the name of a plugin`,
  (value) => isText(value) && /^[\w.:@/-]+$/.test(value) && !absentLogDrivers.includes(value),
);
const address = rule('an IP address', (value) => isText(value) && isIP(value) !== 0);
const urls = listOf('http or https URLs', (value) => /^https?:\/\/[^\s/]+/.test(value));
const labels = listOf('labels such as "disk=ssd"', (value) => /^[^=\s]+(=.*)?$/s.test(value));
const genericResources = rule(
  'a list such as ["gpu=UUID1", "gpu=UUID2", "ssd=3"]; either name each device of a kind (as for gpu) or give their number (as for ssd)',
  (value) => texts.holds(value) && parseGenericResources(value as string[]) !== undefined,
);
const hosts = listOf('unix:///PATH, tcp://ADDRESS:PORT or fd://', (value) =>
  /^(unix:\/\/\/.+|fd:\/\/.*|tcp:\/\/(\[[\da-f:]+\]|[\w.-]*)(:\d{1,5})?)$/i.test(value),
);
const proxies = rule(
  'an object with http-proxy, https-proxy and no-proxy',
  (value) =>
    isRecord(value) &&
    Object.entries(value).every(
      ([name, one]) => ['http-proxy', 'https-proxy', 'no-proxy'].includes(name) && isText(one),
    ),
);
const runtimes = rule(
  'an object such as {"NAME": {"path": "PROGRAM"}}, where PROGRAM is an absolute path or a program name; "runtimeArgs" is not supported',
  (value) =>
    isRecord(value) &&
    Object.values(value).every(
      (one) =>
        isRecord(one) &&
        isText(one['path']) &&
        /^(\/.*|[^/]+)$/s.test(one['path']) &&
        [one['runtimeArgs'] ?? []].flat().length === 0,
    ),
);
const isPool = (value: unknown): boolean => {
  const { base, size: length } = isRecord(value) ? value : {};
  if (!isText(base) || !Number.isInteger(length)) return false;
  const [network, prefix] = base.split('/');
  const bits = isIP(network ?? '') === 6 ? 128 : 32;
  return isIP(network ?? '') !== 0 && Number(prefix) <= (length as number) && (length as number) <= bits;
};
const ulimits = rule(
  'an object such as {"nofile": {"Name": "nofile", "Soft": 1024, "Hard": 4096}}',
  (value) =>
    isRecord(value) &&
    Object.values(value).every(
      (one) => isRecord(one) && Number.isInteger(one['Soft']) && Number.isInteger(one['Hard']),
    ),
);

const flagsByName = rule(
  'an object of booleans',
  (value) => isRecord(value) && Object.values(value).every((one) => typeof one === 'boolean'),
);
const isCacheFilter = (value: unknown): boolean =>
  isRecord(value) || (Array.isArray(value) && value.every((one) => isText(one) && one.includes('=')));
const holdsSizes = (value: Record<string, unknown>, pattern: RegExp): boolean =>
  Object.entries(value).every(([name, one]) => !pattern.test(name) || size.holds(one));
const builder = rule('an object such as {"gc": {"enabled": true, "defaultKeepStorage": "20GB"}}', (value) => {
  const { gc = {} } = isRecord(value) ? value : { gc: false };
  if (!isRecord(gc) || !holdsSizes(gc, /^default/)) return false;
  const { policy = [], enabled = true } = gc;
  return (
    flag.holds(enabled) &&
    Array.isArray(policy) &&
    policy.every(
      (one) => isRecord(one) && holdsSizes(one, /(Storage|Space)$/) && isCacheFilter(one['filter'] ?? []),
    )
  );
});

/** `10.0.0.1:7443`, `[fd00::1]:7443` or `:7443`. */
export function parseApiAddress(text: string): { address?: string; port: number } | undefined {
  const [, ipv6, ipv4, port = 0] = /^(?:\[(.+)\]|([\d.]+))?:(\d{1,5})$/.exec(text) ?? [];
  const address = ipv6 ?? ipv4;
  if (Number(port) < 1 || Number(port) > 65_535 || (address !== undefined && isIP(address) === 0))
    return undefined;
  return { ...(address && { address }), port: Number(port) };
}

const works = (rule: Rule, meaning: string, more: Partial<Setting> = {}): Setting => ({
  rule,
  state: 'works',
  meaning,
  ...more,
});
const always = (
  rule: Rule,
  meaning: string,
  objection: NonNullable<Setting['objection']> = (value) =>
    value === false ? 'cannot be turned off' : undefined,
): Setting => ({ rule, state: 'always', meaning, objection });
const reloads = { reloads: true } as const;
const exclusive = { exclusive: true } as const;

export const settings = {
  'data-root': works(
    path,
    'Directory for images, containers, volumes and cluster state. Default: `/var/lib/enxame`',
    exclusive,
  ),
  'exec-root': works(
    path,
    "Directory for the node's sockets and pid files. Default: `/run/enxame/node`",
    exclusive,
  ),
  hosts: works(
    hosts,
    'Addresses that the Docker API listens on. Default: `unix:///run/docker.sock`',
    exclusive,
  ),
  group: works(text, 'Group whose members may use the unix sockets in `hosts`. Default: `docker`'),
  tls: works(
    flag,
    'Whether the `tcp://` addresses in `hosts` use TLS. Ignored if `tlsverify` is set. See [The API](#the-api)',
    exclusive,
  ),
  tlsverify: works(
    flag,
    'Whether clients need a certificate signed by `tlscacert`. Setting this field turns TLS on, even if the value is `false`',
    exclusive,
  ),
  tlscacert: works(path, 'CA that signs client certificates. Default: `/etc/docker/ca.pem`', exclusive),
  tlscert: works(
    path,
    'Server certificate for the `tcp://` addresses in `hosts`. Default: `/etc/docker/cert.pem`',
    exclusive,
  ),
  tlskey: works(path, 'Private key for `tlscert`. Default: `/etc/docker/key.pem`', exclusive),
  'swarm-default-advertise-addr': works(
    text,
    "Address or interface that other nodes use to reach this node. Default: the default route's interface",
  ),
  debug: works(flag, '`true` is the same as setting `log-level` to `debug`', reloads),
  'log-level': works(
    oneOf('debug', 'info', 'warn', 'error', 'fatal'),
    'Lowest level that is logged. Default: `info`',
    reloads,
  ),
  labels: works(
    labels,
    'Labels of this node. Placement constraints refer to them as `engine.labels.KEY`, and `docker info` shows them',
    reloads,
  ),
  'cdi-spec-dirs': works(
    texts,
    'Directories with the CDI files that describe [GPUs and other devices](../deploy/gpus.md). Default: `/etc/cdi` and `/var/run/cdi`',
    reloads,
  ),
  'node-generic-resources': works(
    genericResources,
    'Resources that `docker service create --generic-resource` can reserve',
    reloads,
  ),
  'insecure-registries': works(
    texts,
    'Registries that may be used without TLS, each given as `host:port` or as a subnet in CIDR notation',
    reloads,
  ),
  'registry-mirrors': works(urls, 'Mirrors to try before Docker Hub', reloads),
  proxies: works(proxies, 'Proxies for reaching registries and other servers outside the cluster'),
  'metrics-addr': works(
    rule('ADDRESS:PORT', (value) => isText(value) && /^(\[[\da-f:]+\]|[\w.-]*):\d{1,5}$/i.test(value)),
    'Address that serves `/metrics` for Prometheus. Default: none',
  ),
  'log-driver': works(
    logDriver,
    'Log driver for containers that do not specify one. Default: `json-file`',
    reloads,
  ),
  'log-opts': works(
    textsByName,
    'Options of the default log driver, such as `max-size` and `max-file`',
    reloads,
  ),
  dns: works(
    listOf('IP addresses', (value) => isIP(value) !== 0),
    'Default DNS servers of containers',
    reloads,
  ),
  'dns-search': works(texts, 'Default DNS search domains of containers', reloads),
  'dns-opts': works(texts, 'Default resolver options of containers', reloads),
  init: works(flag, 'Run an init process in containers by default', reloads),
  ip: works(
    address,
    'Host address on which a port is published if `-p` gives no address. Default: all addresses',
    reloads,
  ),
  'default-runtime': works(text, 'OCI runtime of containers. Default: `enxame`', reloads),
  'default-shm-size': works(size, 'Size of `/dev/shm` in containers. Default: 64M', reloads),
  'default-ulimits': works(ulimits, 'Default ulimits of containers', reloads),
  'default-cgroupns-mode': works(
    oneOf('private', 'host'),
    'Cgroup namespace mode of containers. Default: private on cgroup v2, host on v1',
    reloads,
  ),
  'default-ipc-mode': works(oneOf('private', 'shareable'), 'Default IPC mode of containers', reloads),
  'no-new-privileges': works(
    flag,
    'Prevent containers from gaining privileges through setuid programs',
    reloads,
  ),
  'seccomp-profile': works(
    text,
    'Seccomp profile of containers: a file or `unconfined`. Default: `builtin`',
    reloads,
  ),
  'cgroup-parent': works(text, 'Default parent cgroup of containers', reloads),
  'userns-remap': works(
    text,
    'Map container user IDs to a range of host IDs. `default`, `USER` and `USER:GROUP` work as in Docker. `FIRST-LAST`, such as `300000-365535`, sets the range of host user and group IDs. `auto` gives each container its own range',
  ),
  'image-cleanup-threshold': {
    state: 'own',
    rule: rule(
      'a percentage from 0 to 100',
      (value) => typeof value === 'number' && value >= 0 && value <= 100,
    ),
    meaning:
      '[Unused images are removed](../contributing/images.md#cleaning-up) when disk usage exceeds this percentage. 100 turns the cleanup off. Default: 85',
  },
  redis: {
    state: 'own',
    rule: rule(
      'a redis:// or rediss:// URL, or the path of a socket',
      (value) => isText(value) && /^(rediss?:\/\/|\/)\S+$/.test(value),
    ),
    meaning:
      'Redis server in which managers store [events and stats](../operate/metrics.md#redis), so that this data survives a leader change. By default, the data is kept in memory',
  },
  encryption: {
    rule: oneOf(...trafficEncryptions),
    state: 'own',
    meaning:
      'Which [traffic between nodes](../operate/firewall.md#encryption) is encrypted. Used only when this node creates a cluster. `on` encrypts all traffic. `off` encrypts only networks created with `--opt encrypted`. `auto` is like `off`, but also encrypts all traffic between two nodes if either has a public address or they are behind different NAT routers. Default: `auto`',
  },
  'api-addr': {
    rule: rule('ADDRESS:PORT or :PORT', (value) => isText(value) && parseApiAddress(value) !== undefined),
    state: 'own',
    meaning:
      'Address on which a manager serves HTTPS to clients with [API tokens](../operate/api.md). Default: `:7443`',
  },
  'api-names': {
    rule: listOf(
      'host names or IP addresses',
      (value) => isIP(value) !== 0 || /^(\*\.)?[a-z0-9][a-z0-9.-]*$/i.test(value),
    ),
    state: 'own',
    meaning:
      'Extra names to include in the server certificate for `api-addr`, such as a DNS name or a public address behind NAT',
  },
  'api-tlscert': {
    rule: path,
    state: 'own',
    meaning: "Your own certificate chain for `api-addr`. Default: a certificate from the cluster's CA",
  },
  'api-tlskey': { rule: path, state: 'own', meaning: 'Private key for `api-tlscert`' },
  'live-restore': always(flag, 'Containers keep running while Enxame is stopped'),
  'ip-forward': always(flag, 'The machine forwards network traffic for its containers'),
  'ip-masq': always(flag, "Outgoing traffic from containers uses the machine's address"),
  iptables: always(flag, 'Firewall rules are written with nftables'),
  ip6tables: always(flag, 'IPv6 firewall rules are written with nftables'),
  'storage-driver': always(oneOf('overlay2', 'overlay', 'overlayfs'), 'The storage driver is overlay2'),
  'exec-opts': always(
    listOf('"native.cgroupdriver=cgroupfs" or "native.cgroupdriver=systemd"', (value) =>
      /^native\.cgroupdriver=(cgroupfs|systemd)?$/.test(value),
    ),
    'Enxame creates cgroups under `/enxame/node` without using systemd. On cgroup v2, resource limits that you set on `enxame.service` do not apply to containers',
    (value) =>
      (value as string[]).some((one) => one.endsWith('=systemd'))
        ? 'requests the systemd cgroup driver, but Enxame manages cgroups itself'
        : undefined,
  ),
  'firewall-backend': always(oneOf('nftables'), 'Firewall rules are written with nftables'),
  'userland-proxy': always(flag, 'The kernel forwards published ports, without a proxy', () => undefined),
  'userland-proxy-path': always(path, 'There is no userland proxy'),
  features: works(
    flagsByName,
    '`"cdi": false` hides all CDI devices. `buildkit` has no effect, because the client chooses the builder. `containerd-snapshotter` has no effect, because Enxame has only one image store',
  ),
  builder: {
    ...works(
      builder,
      '`gc` sets size limits for the build cache, which is pruned to those limits after each build. Default: a tenth of the disk',
    ),
    objection: (value) =>
      'entitlements' in (value as object) ? 'sets "entitlements", which has no effect in Enxame' : undefined,
  },
  runtimes: works(
    runtimes,
    'Extra runtimes for `--runtime`. `crun` and `runc` are found automatically if they are installed',
    reloads,
  ),
  bridge: works(
    rule('a name', isText),
    '`none` disables the `bridge` network, so containers without another network have only a loopback interface. Other values have no effect',
  ),
  mtu: works(count, "MTU of containers on the `bridge` network. Default: the outgoing interface's MTU"),
  bip: works(
    rule(
      'an IPv4 address with a prefix length, such as 172.17.0.1/16',
      (value) => isText(value) && isCidr(value),
    ),
    'Gateway address and subnet of the `bridge` network. Default: the first free subnet of `default-address-pools`',
  ),
  ipv6: works(flag, 'Enable IPv6 on the `bridge` network'),
  'fixed-cidr-v6': works(
    rule('an IPv6 subnet such as fd00:1::/64', (value) => isText(value) && isIpv6Cidr(value)),
    'IPv6 subnet of the `bridge` network, used if `ipv6` is true. Default: a subnet specific to this machine',
  ),
  'default-address-pools': works(
    rule(
      'a list such as [{"base": "10.10.0.0/16", "size": 24}]',
      (value) => Array.isArray(value) && value.every(isPool),
    ),
    'Address ranges from which `bridge` and other local networks get their IPv4 subnets. By default, subnets start at 172.17.0.0/16',
  ),
  'default-network-opts': works(
    rule(
      'an object such as {"bridge": {"com.docker.network.driver.mtu": "1400"}}',
      (value) => isRecord(value) && Object.values(value).every(textsByName.holds),
    ),
    'Default options of local networks, by driver. `docker network create -o` overrides them',
  ),
  icc: works(
    flag,
    'Whether containers on the default `bridge` network can connect to each other. Default: true',
  ),
  'shutdown-timeout': works(
    count,
    'Maximum number of seconds to wait for each container to stop when you run `enxame sweep` or uninstall Enxame. A container with a shorter stop timeout keeps that timeout. Default: 10',
  ),
  'max-concurrent-downloads': works(
    count,
    'Maximum number of layers to download in parallel; 0 for no limit',
    reloads,
  ),
  'max-concurrent-uploads': works(
    count,
    'Maximum number of layers to upload in parallel; 0 for no limit',
    reloads,
  ),
  'max-download-attempts': works(
    rule('a positive integer', (value) => Number.isInteger(value) && (value as number) > 0),
    'Maximum number of attempts to download each layer',
    reloads,
  ),
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof settings;
/** Docker's other fields have no effect in Enxame, and are logged with a warning. */
export const isSetting = (name: string): name is SettingName => Object.hasOwn(settings, name);
