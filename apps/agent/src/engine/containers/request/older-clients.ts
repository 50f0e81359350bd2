/** Converts the create request of an older API version to the current form. */
import { invalidArgument } from '#libs/model';
import { hostConfigNames, type Shown } from './shown-config.js';

/** Fields that may appear at the top level as well as in HostConfig. HostConfig takes precedence. */
const limitsBeside = ['Memory', 'MemorySwap', 'CpuShares', 'CpusetCpus', 'VolumeDriver'];

export function fromOlderClient(raw: unknown, [, minor]: readonly [number, number]): unknown {
  if (typeof raw !== 'object' || raw === null || Array.isArray(raw)) return raw;
  const body = raw as Shown;
  refuseManyNetworks(body, minor);
  const host = hostConfigOf(body);
  // Before API 1.40, the default IPC mode is `shareable`.
  const isShared = minor < 40 && !host?.['IpcMode'];
  if (!isShared) return host === undefined ? body : { ...body, HostConfig: host };
  return { ...body, HostConfig: { ...host, IpcMode: 'shareable' } };
}

function refuseManyNetworks(body: Shown, minor: number): void {
  const { EndpointsConfig: endpoints } = objectOf(body['NetworkingConfig']);
  const networks = Object.keys(objectOf(endpoints));
  if (minor >= 44 || networks.length <= 1) return;
  throw invalidArgument(
    `Container cannot be created with multiple network endpoints: ${networks.join(', ')}`,
  );
}

/** Older clients send no HostConfig, and put its fields at the top level. */
function hostConfigOf(body: Shown): Shown | undefined {
  const { HostConfig: given } = body;
  if (given !== undefined && (typeof given !== 'object' || Array.isArray(given))) return undefined;
  const names = given ? limitsBeside : hostConfigNames;
  const beside = names.filter((name) => body[name] && !objectOf(given)[name]);
  if (beside.length === 0) return given === undefined ? undefined : objectOf(given);
  return { ...objectOf(given), ...Object.fromEntries(beside.map((name) => [name, body[name]])) };
}

function objectOf(value: unknown): Shown {
  return typeof value === 'object' && value !== null ? (value as Shown) : {};
}
