/**
 * Every key of the Compose specification, and what it means on a cluster. A row covers the keys below its own, unless they have
 * a row. `service.` stands for a service, a job or a `pre_start` hook. The manual's table is generated from this one.
 */

export type Meaning = 'same' | 'different' | 'ignored' | 'refused';

export interface KeyRow {
  keys: string[];
  meaning: Meaning;
  /** How it differs, or why. Markdown, except for an ignored key, whose warning repeats it. */
  note: string;
}

const rows = (meaning: Meaning, notes: Record<string, string>): KeyRow[] =>
  Object.entries(notes).map(([keys, note]) => ({ keys: keys.split(/\s+/), meaning, note }));
const ofService = (keys: string): string => keys.trim().replace(/\S+/g, 'service.$&');

export const keyRows: readonly KeyRow[] = [
  ...rows('same', {
    'version name include networks volumes secrets configs': '',
    [ofService(`attach build cap_add cap_drop configs cpu_period cpu_quota cpu_shares cpus cpuset dns dns_opt dns_search
      entrypoint env_file expose extends extra_hosts group_add hostname image init isolation label_file logging mem_limit
      mem_swappiness memswap_limit networks oom_score_adj pids_limit platform profiles read_only scale secrets shm_size stdin_open
      stop_grace_period stop_signal sysctls tmpfs tty ulimits umask user working_dir`)]: '',
  }),
  ...rows('different', {
    'include.path': 'Only local files.',
    'networks.driver networks.driver_opts':
      'A `bridge` network becomes an overlay. Its `host_binding_ipv4` is the address of ports that name none, and its other options are ignored.',
    'networks.internal networks.attachable networks.enable_ipv6 networks.ipam':
      'An existing network cannot change. Give it another name.',
    'secrets.driver secrets.driver_opts': 'Only `exec`, for [a command](../deploy/secrets.md).',
    jobs: 'Become [scheduled jobs](../deploy/cron.md#compose-jobs).',
    'service.command':
      'As in Compose, one string is split into arguments. No shell runs it, so `&&`, `>` and `#` are plain text.',
    'service.container_name service.links': 'Become DNS aliases. A link also sets the start order.',
    'service.depends_on':
      'Also orders updates, and [starts after a reboot](../deploy/start-order.md). `service_completed_successfully` makes the other service a job.',
    'service.deploy': 'Applies as in Swarm. With it, a service without `restart` restarts whenever it exits.',
    [ofService('gpus devices deploy.resources.reservations.devices')]:
      'Use [CDI](../deploy/gpus.md). A `count` reserves GPUs for each task. Other devices than GPUs need the admin role.',
    'service.environment':
      "A value that uses Swarm's `.Service`, `.Node` or `.Task` is a template. `secret://KEY` stands for [a secret](../deploy/secrets.md).",
    'service.healthcheck': 'An unhealthy task is replaced. Give a slow program a `start_period`.',
    'service.labels': '`enxame.*` and `traefik.*` are set on the service as well as on its containers.',
    'service.mem_reservation': 'Reserves the memory when the task is placed.',
    'service.network_mode':
      '`host` works. `none`, `service:NAME` and `container:NAME` are refused, because tasks may run on different nodes. Others are ignored.',
    'service.ports':
      "Published on every node, [except a database's](../deploy/deploy.md#safe-defaults). A port on `127.0.0.1` is not published: use [`enxame forward`](../operate/commands.md). One on another address is [published only there](../deploy/networks.md#private-ports). `8000-8002:80` publishes 8000.",
    'service.post_start service.pre_stop':
      '[Run in every task](../deploy/deploy.md#hooks-in-a-container), also when the cluster replaces it.',
    'service.pre_start': 'Each hook becomes [a job](../deploy/deploy.md#order-and-migrations).',
    'service.pull_policy':
      '`--resolve-image` decides when the registry is asked. Values other than `always` are ignored.',
    'service.restart':
      'Without it, tasks restart [unless the program is done](../deploy/deploy.md#safe-defaults). With `"no"`, a task that has started is not run again, not even after a drain or the loss of its node.',
    'service.volumes':
      'Local volumes are [pinned](../deploy/deploy.md#data), and [relative binds](../deploy/deploy.md#relative-bind-mounts) are converted. `:z` and `:Z` do nothing.',
    [ofService(
      'annotations blkio_config cgroup cgroup_parent device_cgroup_rules ipc oom_kill_disable pid privileged runtime security_opt userns_mode uts',
    )]:
      "Most values need the [admin role](../operate/api.md#what-a-deployer-may-not-do). Another container's namespace is refused.",
  }),
  ...rows('ignored', {
    'models service.models': 'nodes have no Docker Model Runner. Run the model as a service',
    'networks.enable_ipv4': 'overlay networks always have IPv4',
    [ofService('build.cache_from build.cache_to build.no_cache_filter')]:
      'builds use the cache of their node',
    [ofService(
      'build.entitlements build.isolation build.privileged build.provenance build.sbom build.ulimits',
    )]: '"enxame deploy" builds without it. Use "docker compose build" and --no-build',
    [ofService('cpu_count cpu_percent credential_spec')]: 'it is for Windows',
    [ofService('cpu_rt_period cpu_rt_runtime')]: 'tasks get no real-time share of the CPU',
    'service.depends_on.restart': 'a service is not restarted when its dependency is updated',
    'service.develop': 'only "docker compose" can watch files',
    'service.domainname': 'write the full name in "hostname"',
    'service.external_links': 'join the network of the other service, and call it by its name',
    [ofService('gpus.options deploy.resources.reservations.devices.options')]:
      "the node's CDI file sets up the device",
    [ofService(
      'mac_address networks.ipv4_address networks.ipv6_address networks.link_local_ips networks.mac_address',
    )]: 'tasks get their addresses from the cluster. Connect to the service by its name instead',
    [ofService('networks.gw_priority networks.interface_name networks.priority')]:
      "the cluster names and orders a task's interfaces",
    'service.pre_start.per_replica': 'the hook runs once for the service, not once per replica',
    'service.pull_refresh_after': 'use --resolve-image to control when the registry is queried',
    'service.storage_opt': "a container's files have no quota",
    'service.use_api_socket': 'mount /var/run/docker.sock instead',
  }),
  ...rows('refused', {
    [ofService('build.additional_contexts build.secrets build.ssh')]:
      'Run `docker compose build`, and deploy with `--no-build`.',
    'service.provider': 'Only `docker compose` runs providers.',
    'service.volumes_from': 'The service would start without that data. List the volumes under `volumes`.',
  }),
];

const rowsByKey = new Map(keyRows.flatMap((row) => row.keys.map((key) => [key, row])));

/** `path` is as in a file, with the names of services, networks and so on, and with the positions in lists. */
export function rowOf(path: readonly (string | number)[]): KeyRow | undefined {
  const [section, , ...rest] = path.filter((key) => typeof key === 'string' || path[0] === 'include');
  // The name of a network or a dependency is no key.
  if (rest[0] === 'networks' || rest[0] === 'depends_on') rest.splice(1, 1);
  const isWorkload = section === 'services' || (section === 'jobs' && rest[0] !== 'triggers');
  const keys = [isWorkload ? 'service' : section, ...rest];
  return keys.map((_, index) => rowsByKey.get(keys.slice(0, keys.length - index).join('.'))).find(Boolean);
}

export function whyIgnored(path: readonly (string | number)[]): string | undefined {
  const row = rowOf(path);
  return row?.meaning === 'ignored' ? row.note : undefined;
}
