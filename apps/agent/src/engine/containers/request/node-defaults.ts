/** Defaults of the node's configuration for containers: `log-opts`, `dns`, `default-ulimits`, ... */
import type { NodeConfig } from '#libs/model';
import type { HostConfigDto } from './create-body.dto.js';
import { isRecord } from '../../build/build-request.js';

export type NodeDefaults = Pick<NodeConfig, 'containerDefaults' | 'publishAddress'>;

type Shown = Record<string, unknown>;

/**
 * Fills the node's defaults into a create request. A malformed body is returned unchanged, for validation to reject.
 */
export function withNodeDefaults(raw: unknown, node: NodeDefaults): unknown {
  const { containerDefaults: defaults = {}, publishAddress } = node;
  if (!isRecord(raw) || Object.keys(raw).length === 0) return raw;
  const host = raw['HostConfig'] ?? {};
  if (!isRecord(host)) return raw;
  const completed: Shown = { ...host };
  for (const [name, value] of Object.entries(defaults)) {
    if (isSilent(host[name])) completed[name] = value;
  }
  if (isRecord(defaults['LogConfig']))
    completed['LogConfig'] = logOf(host['LogConfig'], defaults['LogConfig']);
  if (Array.isArray(defaults['Ulimits']))
    completed['Ulimits'] = joined(host['Ulimits'], defaults['Ulimits'], (one) => (one as Shown)['Name']);
  if (Array.isArray(defaults['SecurityOpt'])) {
    // A privileged container gets no seccomp profile unless it asks for one.
    const given = defaults['SecurityOpt'].filter(
      (option) => host['Privileged'] !== true || !String(option).startsWith('seccomp='),
    );
    completed['SecurityOpt'] = joined(host['SecurityOpt'], given, (one) => String(one).split(/[=:]/)[0]);
  }
  if (publishAddress !== undefined && isRecord(host['PortBindings']))
    completed['PortBindings'] = publishedAt(publishAddress, host['PortBindings']);
  return { ...raw, HostConfig: completed };
}

/**
 * As in Docker, `docker inspect` does not show the node's defaults for these fields, only the values in the request.
 */
const unshown = ['Init', 'Dns', 'DnsSearch', 'DnsOptions', 'CgroupParent', 'SecurityOpt'] as const;

/**
 * Restores the request's own values for the `unshown` fields. `completed` is the HostConfig after
 * `withNodeDefaults(raw)`.
 */
export function hostAsSaid(
  completed: HostConfigDto,
  raw: unknown,
  { containerDefaults = {} }: NodeDefaults,
): HostConfigDto {
  const said = isRecord(raw) && isRecord(raw['HostConfig']) ? raw['HostConfig'] : {};
  const hidden = unshown.filter((name) => name in containerDefaults);
  return { ...completed, ...Object.fromEntries(hidden.map((name) => [name, said[name]])) };
}

/** Build steps must behave the same on every node, so the only default that applies is the cgroup namespace mode. */
export function forBuildSteps({ containerDefaults = {} }: NodeDefaults): NodeDefaults {
  const { CgroupnsMode } = containerDefaults;
  return CgroupnsMode === undefined ? {} : { containerDefaults: { CgroupnsMode } };
}

/** True for the zero values that Go clients send for an unset field. */
function isSilent(value: unknown): boolean {
  return (
    value === undefined ||
    value === null ||
    value === '' ||
    value === 0 ||
    (Array.isArray(value) && value.length === 0)
  );
}

/**
 * Merges the default log options. `cache-*` options apply to every driver, and the others only to the default driver.
 * The container's own options take precedence.
 */
function logOf(given: unknown, defaults: Shown): unknown {
  const own = isRecord(given) ? given : {};
  const type = own['Type'] || defaults['Type'];
  const counting = Object.entries(defaults['Config'] as Shown).filter(
    ([name]) => type === defaults['Type'] || name.startsWith('cache-'),
  );
  const options = isRecord(own['Config']) ? own['Config'] : {};
  return { Type: type, Config: { ...Object.fromEntries(counting), ...options } };
}

function joined(given: unknown, defaults: readonly unknown[], nameOf: (one: unknown) => unknown): unknown {
  if (!Array.isArray(given)) return given ?? defaults;
  const names = new Set(given.map(nameOf));
  return [...given, ...defaults.filter((one) => !names.has(nameOf(one)))];
}

function publishedAt(address: string, bindings: Shown): Shown {
  const placed = (entry: unknown): unknown =>
    isRecord(entry) && !entry['HostIp'] ? { ...entry, HostIp: address } : entry;
  return Object.fromEntries(
    Object.entries(bindings).map(([port, entries]) => [
      port,
      Array.isArray(entries) && entries.length > 0
        ? entries.map(placed)
        : [{ HostIp: address, HostPort: '' }],
    ]),
  );
}
