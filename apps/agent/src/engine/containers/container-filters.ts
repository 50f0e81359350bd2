/** The filters of `docker ps`. */
import { anyValue, labelsMatch, patternMatches, type Filters } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { findContainer, isUp } from '../events/container-lookup.js';
import type { UnnamedNetworks } from '../networks/container-networks.js';
import { networkModeOf, networksOf } from './view/network-view.js';
import { stateWord } from './view/state-view.js';

export const containerFilterNames = [
  'ancestor',
  'annotation',
  'before',
  'expose',
  'exited',
  'health',
  'id',
  'isolation',
  'is-task',
  'label',
  'name',
  'network',
  'publish',
  'since',
  'status',
  'volume',
] as const;

const statuses = ['created', 'restarting', 'running', 'removing', 'paused', 'exited', 'dead'];

const healthWords = ['none', 'starting', 'healthy', 'unhealthy'];

export interface SelectOptions {
  filters: Filters;
  showAll: boolean;
  limit: number;
  /** Returns the IDs of an image and of all images built on it. */
  imageFamily(reference: string): ReadonlySet<string>;
  /** Returns the container's published host ports, such as `8080/tcp`. */
  published(state: ContainerState): readonly string[];
  /** Returns the container's exposed ports, such as `80/tcp`. */
  exposed(state: ContainerState): readonly string[];
  unnamed: UnnamedNetworks;
}

/**
 * Returns the newest first. `limit` counts from the newest and, like a status filter, includes containers that are not
 * running.
 */
export function selectContainers(all: readonly ContainerState[], options: SelectOptions): ContainerState[] {
  const { filters, limit } = options;
  for (const health of filters.get('health') ?? []) {
    if (!healthWords.includes(health))
      throw invalidArgument(`Unrecognised filter value for health: ${health}`);
  }
  for (const code of filters.get('exited') ?? []) {
    if (!/^-?\d+$/.test(code)) throw invalidArgument(`invalid filter 'exited=${code}'`);
  }
  for (const flag of filters.get('is-task') ?? []) {
    if (!['true', 'false', '1', '0'].includes(flag))
      throw invalidArgument(`invalid filter 'is-task=${flag}'`);
  }
  for (const status of filters.get('status') ?? []) {
    if (!statuses.includes(status)) throw invalidArgument(`invalid filter 'status=${status}'`);
  }
  const asksForEnded = ['status', 'exited'].some((name) => filters.has(name));
  const showAll = options.showAll || limit > 0 || asksForEnded;
  const edge = (name: 'before' | 'since'): number | undefined => {
    const reference = filters.get(name)?.[0];
    if (reference === undefined) return undefined;
    const found = findContainer(
      { list: () => all, get: (id) => all.find(({ config }) => config.id === id) },
      reference,
    );
    if (found === undefined) throw new EnxameError('not-found', `No such container: ${reference}`);
    return found.config.createdAtMs;
  };
  const before = edge('before');
  const since = edge('since');
  const chosen = all
    .filter((state) => showAll || isUp(state))
    .filter((state) => before === undefined || state.config.createdAtMs < before)
    .filter((state) => since === undefined || state.config.createdAtMs > since)
    .filter((state) => matches(state, options))
    .sort((a, b) => b.config.createdAtMs - a.config.createdAtMs);
  return limit > 0 ? chosen.slice(0, limit) : chosen;
}

function matches(state: ContainerState, options: SelectOptions): boolean {
  const { config } = state;
  const { filters } = options;
  return (
    anyValue(filters, 'id', (value) => patternMatches(config.id, value)) &&
    anyValue(filters, 'name', (value) => patternMatches(config.name, value.replace(/^(\^?)\//, '$1'))) &&
    anyValue(filters, 'status', (value) => stateWord(state) === value) &&
    anyValue(filters, 'health', (value) => state.health.status === value) &&
    anyValue(
      filters,
      'exited',
      (value) => stateWord(state) === 'exited' && String(state.exit?.exitCode) === value,
    ) &&
    anyValue(
      filters,
      'ancestor',
      (value) => isOfImage(config.image, value) || options.imageFamily(value).has(config.image.id),
    ) &&
    anyValue(filters, 'network', (value) => isOfNetwork(state, value, options.unnamed)) &&
    anyValue(filters, 'volume', (value) =>
      config.mounts.some(
        (mount) =>
          trimmed(mount.target) === trimmed(value) ||
          ('name' in mount && mount.name === value) ||
          ('source' in mount && mount.source === trimmed(value)),
      ),
    ) &&
    anyValue(filters, 'expose', (value) => options.exposed(state).some((port) => isPort(port, value))) &&
    anyValue(filters, 'publish', (value) => options.published(state).some((port) => isPort(port, value))) &&
    anyValue(
      filters,
      'is-task',
      (value) => ['true', '1'].includes(value) === 'com.docker.swarm.task.id' in config.labels,
    ) &&
    labelsMatch(
      filters,
      'annotation',
      (config.inspect?.hostConfig as { Annotations?: Record<string, string> } | undefined)?.Annotations ?? {},
    ) &&
    labelsMatch(filters, 'label', config.labels)
  );
}

function isOfNetwork(state: ContainerState, value: string, unnamed: UnnamedNetworks): boolean {
  const networks = Object.entries(networksOf(state, unnamed)) as [string, { NetworkID?: string }][];
  return (
    networkModeOf(state.config) === value ||
    networks.some(([name, { NetworkID: id = '' }]) => name === value || (id !== '' && id.startsWith(value)))
  );
}

/** `80`, `80/tcp`, `8000-8080`, `8000-8080/tcp`. */
function isPort(port: string, wanted: string): boolean {
  const match = /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(\w+))?$/.exec(wanted);
  if (match === null) throw invalidArgument(`invalid filter: invalid port: ${wanted}`);
  const [number = '', protocol = 'tcp'] = port.split('/');
  const [, from = '', to = from, wantedProtocol = 'tcp'] = match;
  return Number(number) >= Number(from) && Number(number) <= Number(to) && protocol === wantedProtocol;
}

function trimmed(path: string): string {
  return path.length > 1 ? path.replace(/\/+$/, '') : path;
}

function isOfImage(image: { id: string; reference: string }, wanted: string): boolean {
  const [name = ''] = image.reference.split('@');
  // A name without a tag means `latest`.
  const [made, meant] = [name, wanted].map((each) => (/:[^/]*$/.test(each) ? each : `${each}:latest`));
  const shortId = image.id.replace(/^sha256:/, '');
  return (
    made === meant ||
    [image.id, image.reference].includes(wanted) ||
    (/^[0-9a-f]{4,64}$/.test(wanted) && shortId.startsWith(wanted))
  );
}
