/**
 * The fields of `/etc/enxame/config.json`, which are those of Docker's daemon.json: what each does here, and what a right
 * value is. `docs/configuration.md` has the same table.
 */
import { drivers, parseGenericResources, trafficEncryptions } from '#libs/model';
import { isIP, isIPv4 } from 'node:net';

export interface Rule {
  /** `must be ...` */
  words: string;
  holds(value: unknown): boolean;
}

export interface Setting {
  rule: Rule;
  /**
   * `works`: has the effect that Docker gives it. `own`: Docker has no such field. `always`: is so in any case.
   */
  state: 'works' | 'own' | 'always';
  meaning: string;
  /** Followed on SIGHUP, without a start. */
  reloads?: true;
  /** Warning for the log when the value asks for what this node does not do. */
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
  rule(words.map((word) => `"${word}"`).join(', '), (value) => isText(value) && words.includes(value));
const isCidr = (text: string): boolean =>
  /^[\d.]+\/([0-9]|[12]\d|3[0-2])$/.test(text) && isIPv4(text.split('/')[0] ?? '');

/** An IPv6 subnet in CIDR form, /120 or larger. */
const isIpv6Cidr = (text: string): boolean => {
  const [address = '', length = ''] = text.split('/');
  return isIP(address) === 6 && /^\d{1,3}$/.test(length) && Number(length) <= 120;
};

const flag = rule('true or false', (value) => typeof value === 'boolean');
const text = rule('a text', isText);
const texts = listOf('texts', () => true);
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
/** Docker's own that are not here; every other name is a plugin's. */
const absentLogDrivers = ['awslogs', 'gcplogs', 'splunk'];
const logDriver = rule(
  `${drivers.Log.map((name) => `"${name}"`).join(', ')} or the name of a plugin`,
  (value) => isText(value) && /^[\w.:@/-]+$/.test(value) && !absentLogDrivers.includes(value),
);
const address = rule('an IP address', (value) => isText(value) && isIP(value) !== 0);
const urls = listOf('http or https URLs', (value) => /^https?:\/\/[^\s/]+/.test(value));
const labels = listOf('labels such as "disk=ssd"', (value) => /^[^=\s]+(=.*)?$/s.test(value));
const genericResources = rule(
  'a list such as ["gpu=UUID1", "gpu=UUID2", "ssd=3"], with either names or one count per kind',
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
  'an object of runtimes, each with a "path" (absolute, or a program\'s name) and no "runtimeArgs"',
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
    'where images, containers, volumes and cluster state are; `/var/lib/enxame`',
    exclusive,
  ),
  'exec-root': works(
    path,
    'where sockets and pid files of the running node are; `/run/enxame/node`',
    exclusive,
  ),
  hosts: works(hosts, 'where the API answers; `unix:///run/docker.sock`', exclusive),
  group: works(text, 'who may use the unix sockets, beside root; `docker`'),
  tls: works(
    flag,
    'TLS with client certificates on `tcp://`; false allows a plain port beyond loopback',
    exclusive,
  ),
  tlsverify: works(
    flag,
    'turns TLS on; true requires a client certificate signed by `tlscacert`, false admits anyone',
    exclusive,
  ),
  tlscacert: works(path, 'the authority of clients; `/etc/docker/ca.pem`', exclusive),
  tlscert: works(path, "the API's certificate; `/etc/docker/cert.pem`", exclusive),
  tlskey: works(path, 'and its key; `/etc/docker/key.pem`', exclusive),
  'swarm-default-advertise-addr': works(
    text,
    "this machine's address for other nodes, or the interface that has it; that of the default route",
  ),
  debug: works(flag, 'the same as `log-level` debug', reloads),
  'log-level': works(oneOf('debug', 'info', 'warn', 'error', 'fatal'), 'what the log has; `info`', reloads),
  labels: works(labels, 'for constraints on `engine.labels`, and in `docker info`', reloads),
  'node-generic-resources': works(
    genericResources,
    'what `docker service create --generic-resource` reserves',
    reloads,
  ),
  'insecure-registries': works(texts, 'registries without TLS: `host:port`, or CIDRs', reloads),
  'registry-mirrors': works(urls, 'asked before Docker Hub', reloads),
  proxies: works(proxies, 'the way to registries'),
  'metrics-addr': works(
    rule('ADDRESS:PORT', (value) => isText(value) && /^(\[[\da-f:]+\]|[\w.-]*):\d{1,5}$/i.test(value)),
    'where Prometheus reads `/metrics`; nowhere',
  ),
  'log-driver': works(logDriver, 'for containers that name none; `json-file`', reloads),
  'log-opts': works(textsByName, 'for containers with that driver: `max-size`, `max-file`', reloads),
  dns: works(
    listOf('IP addresses', (value) => isIP(value) !== 0),
    'name servers of containers that name none',
    reloads,
  ),
  'dns-search': works(texts, 'search domains of containers that name none', reloads),
  'dns-opts': works(texts, 'resolver options of containers that name none', reloads),
  init: works(flag, 'an init process in containers that do not say', reloads),
  ip: works(address, 'where ports are published that name no address; all', reloads),
  'default-runtime': works(text, 'for containers that name none; `enxame`', reloads),
  'default-shm-size': works(size, 'of `/dev/shm`; 64M', reloads),
  'default-ulimits': works(ulimits, 'for containers that do not set the same', reloads),
  'default-cgroupns-mode': works(
    oneOf('private', 'host'),
    'for containers that do not say; private, on cgroup v1 host',
    reloads,
  ),
  'default-ipc-mode': works(oneOf('private', 'shareable'), 'for containers that do not say', reloads),
  'no-new-privileges': works(flag, 'containers gain no privileges by programs with set-user-id', reloads),
  'seccomp-profile': works(text, 'a file for containers that name none, or `unconfined`; `builtin`', reloads),
  'cgroup-parent': works(text, 'for containers that name none', reloads),
  'userns-remap': works(
    text,
    'whose ids containers have: `default`, `user`, `user:group`, or `auto`: each its own',
  ),
  'image-cleanup-threshold': {
    state: 'own',
    rule: rule(
      'a percentage from 0 to 100',
      (value) => typeof value === 'number' && value >= 0 && value <= 100,
    ),
    meaning: 'disk use above which [unused images are removed](images.md#cleaning-up), 100 for never; 85',
  },
  redis: {
    state: 'own',
    rule: rule(
      'a redis:// or rediss:// URL, or the path of a socket',
      (value) => isText(value) && /^(rediss?:\/\/|\/)\S+$/.test(value),
    ),
    meaning:
      'where managers keep [events and stats](metrics.md#redis), so that they survive a change of leader; in memory',
  },
  encryption: {
    rule: oneOf(...trafficEncryptions),
    state: 'own',
    meaning:
      'of [traffic between nodes](networking.md#encryption) in a cluster that this node begins: all, none, or where an address is public; `auto`',
  },
  'api-addr': {
    rule: rule('ADDRESS:PORT or :PORT', (value) => isText(value) && parseApiAddress(value) !== undefined),
    state: 'own',
    meaning: 'where a manager accepts [API tokens](api.md); `:7443`',
  },
  'api-names': {
    rule: listOf(
      'host names or IP addresses',
      (value) => isIP(value) !== 0 || /^(\*\.)?[a-z0-9][a-z0-9.-]*$/i.test(value),
    ),
    state: 'own',
    meaning: "further names for that port's certificate, such as a DNS name or a public address behind NAT",
  },
  'api-tlscert': {
    rule: path,
    state: 'own',
    meaning: "that port's certificate chain; one from the cluster's CA",
  },
  'api-tlskey': { rule: path, state: 'own', meaning: 'the key of `api-tlscert`' },
  'live-restore': always(flag, "containers go on while the node's own processes do not"),
  'ip-forward': always(flag, 'containers reach the network through the machine'),
  'ip-masq': always(flag, 'under its address'),
  iptables: always(flag, "the firewall's rules are nftables'"),
  ip6tables: always(flag, 'for IPv6, too'),
  'storage-driver': always(oneOf('overlay2', 'overlay', 'overlayfs'), 'overlay2'),
  'exec-opts': always(
    listOf('native.cgroupdriver=cgroupfs or =systemd', (value) =>
      /^native\.cgroupdriver=(cgroupfs|systemd)?$/.test(value),
    ),
    'the node creates its cgroups itself, in /enxame/node; on cgroup v2, limits of enxame.service do not apply to containers',
    (value) =>
      (value as string[]).some((one) => one.endsWith('=systemd'))
        ? 'asks for systemd, and cgroups are made without it'
        : undefined,
  ),
  'firewall-backend': always(oneOf('nftables'), 'nftables'),
  'userland-proxy': always(flag, 'the kernel leads to containers', () => undefined),
  'userland-proxy-path': always(path, 'there is none'),
  features: always(flagsByName, 'clients choose their builder, and images have one store', (value) =>
    (value as Record<string, boolean>)['cdi'] ? 'asks for CDI devices: there are none' : undefined,
  ),
  builder: {
    ...works(
      builder,
      '`gc`: the build cache is kept within these limits after builds; without it everything stays',
    ),
    objection: (value) =>
      'entitlements' in (value as object) ? 'has entitlements, which have no effect' : undefined,
  },
  runtimes: works(runtimes, 'for `--runtime`; `crun` and `runc` are found where they are installed', reloads),
  bridge: works(
    rule('a name', isText),
    '`none`: there is no network `bridge`, and containers that name no other get only loopback; other names have no effect',
  ),
  mtu: works(count, 'of containers on `bridge`; that of the way out'),
  bip: works(
    rule('an address with its prefix, such as 172.17.0.1/16', (value) => isText(value) && isCidr(value)),
    'address and subnet of the network `bridge`; the first free of `default-address-pools`',
  ),
  ipv6: works(flag, 'containers on `bridge` have IPv6, too'),
  'fixed-cidr-v6': works(
    rule('an IPv6 subnet such as fd00:1::/64', (value) => isText(value) && isIpv6Cidr(value)),
    "that of `bridge` where `ipv6` is true; one of the machine's own",
  ),
  'default-address-pools': works(
    rule(
      'a list such as [{"base": "10.10.0.0/16", "size": 24}]',
      (value) => Array.isArray(value) && value.every(isPool),
    ),
    "IPv4 subnets of `bridge` and this machine's own further networks; 172.17.0.0/16 and those after it",
  ),
  'default-network-opts': works(
    rule(
      'an object such as {"bridge": {"com.docker.network.driver.mtu": "1400"}}',
      (value) => isRecord(value) && Object.values(value).every(textsByName.holds),
    ),
    "options of this machine's own networks by driver, where `docker network create -o` does not set them",
  ),
  icc: works(flag, 'containers on `bridge` reach each other; true'),
  'shutdown-timeout': works(
    count,
    'seconds that a container may take when `enxame sweep` or a removal stops all; its own time, 10 at most',
  ),
  'max-concurrent-downloads': works(count, 'layers that come at once, 0 for no limit', reloads),
  'max-concurrent-uploads': works(count, 'layers that go at once, 0 for no limit', reloads),
  'max-download-attempts': works(
    rule('a positive integer', (value) => Number.isInteger(value) && (value as number) > 0),
    'tries of one layer',
    reloads,
  ),
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof settings;
/** Docker's other fields have no effect here, and the log names them. */
export const isSetting = (name: string): name is SettingName => Object.hasOwn(settings, name);
