/** Lists how a service would change, field by field, using the key names of a Compose file. */
import {
  formatDuration,
  nanosecondsPerMillisecond,
  serviceLabels,
  shownServiceSpec,
  specFields,
  type ServiceSpec,
} from '#libs/model';
import { byText } from '../convert/field.js';
import { imageLabel } from '../convert/stack.js';

export interface Difference {
  /** `image`, `env LOG_LEVEL`, `config nginx.conf` */
  field: string;
  change: 'added' | 'removed' | 'changed';
  /** Both are absent for environment variables, options of logs and mounts, secrets and configs. */
  before?: string;
  after?: string;
}

export interface Names {
  /** Network names by ID. */
  networks: ReadonlyMap<string, string>;
  /** Display names, keyed by kind and name, such as `config shop_worker`. */
  payloads: ReadonlyMap<string, string>;
}

const words = new Map(
  Object.entries({
    Args: 'command',
    Command: 'entrypoint',
    ContainerLabels: 'container label',
    Dir: 'working_dir',
    Hosts: 'extra_hosts',
    Labels: 'label',
    LogDriver: 'logging',
    NanoCPUs: 'cpus',
    MemoryBytes: 'memory',
  }),
);

export function differences(live: ServiceSpec, wanted: ServiceSpec, names: Names): Difference[] {
  const [old, next] = [fieldsOf(live, names), fieldsOf(wanted, names)];
  const found = new Map<string, Difference>();
  for (const path of new Set([...next.keys(), ...old.keys()])) {
    const [before, after] = [old.get(path), next.get(path)];
    if (before === after) continue;
    const change = before === undefined ? 'added' : after === undefined ? 'removed' : 'changed';
    const field = payloadField(path, [wanted, live], names) ?? fieldName(path);
    // Hide the values of these fields, because they often hold passwords and plans end up in CI logs.
    const isHidden = /^(Env|Secrets|Configs|MountOptions|LogDriver\.Options)\./.test(path);
    if (!found.has(field))
      found.set(field, {
        field,
        change,
        ...(!isHidden && { before: shown(path, before), after: shown(path, after) }),
      });
  }
  // These fields change together with the image, so they are not listed separately.
  if (found.has('image'))
    for (const field of [
      `label ${imageLabel}`,
      `label ${serviceLabels.compose.build.name}`,
      'placement.platforms',
    ])
      found.delete(field);
  return [...found.values()].sort(byText(({ field }) => (field === 'image' ? '' : field)));
}

function fieldsOf(spec: ServiceSpec, names: Names): Map<string, string> {
  const { EndpointSpec: endpoint, TaskTemplate: template, ...rest } = shownServiceSpec(spec);
  const { Networks: networks = [], ContainerSpec: container, ...task } = template;
  const { Mounts: mounts = [], ...others } = container ?? { Image: '' };
  const fields = specFields({ ...rest, TaskTemplate: { ...task, ContainerSpec: others } });
  const [mode = ''] = Object.keys(spec.Mode ?? {});
  fields.set('Mode', snakeCase(mode).replace('_', '-')).set('EndpointMode', endpoint?.Mode ?? 'vip');
  if (spec.Mode?.Replicated) fields.set('Replicas', String(spec.Mode.Replicated.Replicas));
  for (const { PublishedPort, TargetPort, Protocol, PublishMode = '' } of endpoint?.Ports ?? [])
    fields.set(`Port.${PublishedPort ? `${PublishedPort}:` : ''}${TargetPort}/${Protocol}`, PublishMode);
  for (const { Target = '', Aliases = [], DriverOpts = {} } of networks) {
    const options = Object.entries(DriverOpts).map((entry) => entry.join('='));
    fields.set(
      `Network.${names.networks.get(Target) ?? Target}`,
      [...Aliases, ...options.sort()].join(', ') || 'attached',
    );
  }
  for (const { Target, Type, Source, ReadOnly, ...options } of mounts) {
    fields.set(`Mount.${Target}`, [Type, Source, ReadOnly && 'read-only'].filter(Boolean).join(' '));
    fields.set(`MountOptions.${Target}`, leavesOf(options).sort().join());
  }
  return fields;
}

function leavesOf(value: unknown, path = ''): string[] {
  if (typeof value !== 'object' || value === null) return [`${path}=${String(value)}`];
  return Object.entries(value).flatMap(([key, member]) => leavesOf(member, `${path}.${key}`));
}

function payloadField(path: string, specs: readonly ServiceSpec[], names: Names): string | undefined {
  if (!/^(Secrets|Configs)\./.test(path)) return undefined;
  const target = path.replace(/^\w+\.|\.(UID|GID|Mode)$/g, '');
  const containers = specs.flatMap(({ TaskTemplate }) => TaskTemplate.ContainerSpec ?? []);
  const name = path.startsWith('Secrets')
    ? `secret ${containers.flatMap(({ Secrets = [] }) => Secrets).find(({ File }) => File?.Name === target)?.SecretName}`
    : `config ${containers.flatMap(({ Configs = [] }) => Configs).find(({ File }) => File?.Name === target)?.ConfigName}`;
  return names.payloads.get(name) ?? name;
}

function fieldName(path: string): string {
  const [, group = '', key] =
    /^(Env|Labels|ContainerLabels|Sysctls|Network|Port|Mount)(?:Options)?\.(.*)$/s.exec(path) ?? [];
  const word = (part: string): string => words.get(part) ?? snakeCase(part);
  return key === undefined ? path.split('.').map(word).join('.') : `${word(group)} ${key}`;
}

function snakeCase(name: string): string {
  return name.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();
}

function shown(path: string, value: string | undefined): string | undefined {
  if (value === undefined || /^(\w*Labels|Sysctls|Network|Mount)\./.test(path)) return value;
  if (/(Delay|Monitor|Window|Interval|Timeout|Period)$/.test(path))
    return formatDuration(Number(value) / nanosecondsPerMillisecond);
  if (path.endsWith('NanoCPUs')) return String(Number(value) / 1e9);
  if (path.endsWith('Bytes') && value !== '-1') return `${Number((Number(value) / 2 ** 20).toFixed(2))}M`;
  return path === 'Image' ? value.replace(/(@sha256:\w{12})\w+$/, '$1') : value;
}
