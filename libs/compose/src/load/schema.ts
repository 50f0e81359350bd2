/**
 * The shape of a Compose file as a JSON schema, following the specification as of Compose 5.8. All scalars are strings
 * here. Numbers, sizes and durations are checked where they are used. The contents of blocks that a cluster cannot
 * support are not validated.
 */

export interface Schema {
  type?: string[];
  properties?: Record<string, Schema>;
  patternProperties?: Record<string, Schema>;
  additionalProperties?: Schema | false;
  propertyNames?: { pattern: string };
  items?: Schema;
}

const anything: Schema = {};
const text: Schema = { type: ['string'] };
const list = (items: Schema): Schema => ({ type: ['array'], items });
const dictionary = (values: Schema): Schema => ({ type: ['object'], additionalProperties: values });
const nothing: Schema = { type: ['null'] };

/** Merges alternatives of different types into one schema. Unlike `oneOf`, that gives one precise error. */
function either(...forms: Schema[]): Schema {
  return Object.assign({}, ...forms, { type: forms.flatMap(({ type = [] }) => type) }) as Schema;
}

function each(keys: string, schema: Schema): Record<string, Schema> {
  return Object.fromEntries(keys.match(/\S+/g)?.map((key) => [key, schema]) ?? []);
}

/** A mapping with fixed keys. `scalars` lists those that hold a single value. */
function fields(scalars: string, others: Record<string, Schema> = {}): Schema {
  return {
    type: ['object'],
    properties: { ...each(scalars, text), ...others },
    patternProperties: { '^x-': anything },
    additionalProperties: false,
  };
}

function named(values: Schema): Schema {
  return { ...dictionary(values), propertyNames: { pattern: '^[a-zA-Z0-9._-]+$' } };
}

const texts = list(text);
const textOrList = either(text, texts);
const options = dictionary(either(text, nothing));
const listOrDictionary = either(texts, options);
const command = either(text, texts, nothing);
const extraHosts = either(texts, dictionary(textOrList));
const fileReferences = list(either(text, fields('source target uid gid mode')));
const external = either(text, fields('name'));
const updateConfig = fields('parallelism delay failure_action monitor max_failure_ratio order');
const execHook = fields('user privileged working_dir', { command, environment: listOrDictionary });
const deviceRequests = list(
  fields('driver count', { ...each('capabilities device_ids', texts), options: listOrDictionary }),
);
const deviceRates = list(fields('path rate'));

const build = fields('context dockerfile dockerfile_inline no_cache network pull target shm_size', {
  ...each('args labels', listOrDictionary),
  ...each('tags platforms', texts),
  ...each('entitlements ssh cache_from cache_to no_cache_filter additional_contexts', anything),
  ...each('provenance sbom isolation privileged secrets ulimits', anything),
  extra_hosts: extraHosts,
});

const deploy = fields('mode endpoint_mode replicas', {
  labels: listOrDictionary,
  ...each('update_config rollback_config', updateConfig),
  resources: fields('', {
    limits: fields('cpus memory pids'),
    reservations: fields('cpus memory', {
      generic_resources: list(fields('', { discrete_resource_spec: fields('kind value') })),
      devices: deviceRequests,
    }),
  }),
  restart_policy: fields('condition delay max_attempts window'),
  placement: fields('max_replicas_per_node', { constraints: texts, preferences: list(fields('spread')) }),
});

const mount = fields('type source target read_only consistency', {
  bind: fields('propagation create_host_path recursive selinux'),
  volume: fields('nocopy subpath', { labels: listOrDictionary }),
  tmpfs: fields('size mode'),
  image: fields('subpath'),
  cluster: anything,
});

const attachment = fields(
  'interface_name ipv4_address ipv6_address mac_address priority gw_priority use_service_name_alias',
  {
    ...each('aliases link_local_ips', texts),
    driver_opts: options,
  },
);

/** What services, jobs and `pre_start` hooks have in common. */
const container = {
  ...each(
    `cgroup cgroup_parent cpu_count cpu_percent cpu_shares cpu_quota cpu_period cpu_rt_period cpu_rt_runtime cpus cpuset
    domainname hostname image init ipc isolation mac_address mem_limit mem_reservation mem_swappiness memswap_limit
    network_mode oom_kill_disable oom_score_adj pids_limit platform privileged pull_policy pull_refresh_after read_only
    runtime shm_size stdin_open stop_grace_period stop_signal tty umask use_api_socket user uts userns_mode working_dir`,
    text,
  ),
  ...each('annotations environment labels sysctls', listOrDictionary),
  ...each('cap_add cap_drop device_cgroup_rules dns_opt group_add security_opt volumes_from', texts),
  ...each('dns dns_search label_file tmpfs', textOrList),
  ...each('command entrypoint', command),
  ...each('configs secrets', fileReferences),
  ...each('credential_spec models storage_opt', anything),
  blkio_config: fields('weight', {
    ...each('device_read_bps device_read_iops device_write_bps device_write_iops', deviceRates),
    weight_device: list(fields('path weight')),
  }),
  devices: list(either(text, fields('source target permissions'))),
  env_file: either(text, list(either(text, fields('path format required')))),
  extra_hosts: extraHosts,
  gpus: either(text, deviceRequests),
  logging: fields('driver', { options }),
  networks: either(texts, named(either(attachment, nothing))),
  pid: either(text, nothing),
  ulimits: dictionary(either(text, fields('soft hard'))),
  volumes: list(either(text, mount)),
};

export const containerKeys = Object.keys(container);

/** What services and jobs have in common. */
const workload = {
  ...container,
  ...each('expose profiles', texts),
  build: either(text, build),
  depends_on: either(texts, named(fields('condition restart required'))),
  extends: either(text, fields('service file')),
  healthcheck: fields('disable interval retries timeout start_period start_interval', { test: textOrList }),
  ports: list(either(text, fields('name mode host_ip target published protocol app_protocol'))),
};

const initHook = fields('per_replica timeout', container);

const service = fields('attach container_name restart scale', {
  ...workload,
  ...each('external_links links', texts),
  ...each('develop provider', anything),
  ...each('post_start pre_stop', list(execHook)),
  deploy: either(deploy, nothing),
  pre_start: list(initHook),
  'x-pre_deploy': initHook,
});

const schedule = either(text, fields('cron timezone concurrency missed_fires'));
const job = fields('', {
  ...workload,
  triggers: fields('manual', { schedule: either(text, list(schedule)) }),
});

const resource = { external, labels: listOrDictionary, driver_opts: options };
const network = fields('name driver internal enable_ipv4 enable_ipv6 attachable', {
  ...resource,
  ipam: fields('driver', {
    config: list(fields('subnet ip_range gateway', { aux_addresses: options })),
    options,
  }),
});

export const composeSchema = fields('version name', {
  include: list(either(text, fields('project_directory', each('path env_file', textOrList)))),
  services: named(service),
  jobs: either(named(job), nothing),
  networks: either(named(either(network, nothing)), nothing),
  volumes: either(named(either(fields('name driver', resource), nothing)), nothing),
  secrets: either(
    named(fields('name environment file driver template_driver', { ...resource, 'x-command': textOrList })),
    nothing,
  ),
  configs: either(named(fields('name content environment file template_driver', resource)), nothing),
  models: anything,
});
