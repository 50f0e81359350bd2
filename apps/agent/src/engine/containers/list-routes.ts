/** `docker ps` and `docker inspect`. */
import { parseFilters, queryFlag, type ApiRequest, type Route } from '#libs/docker-api';
import { invalidArgument, type ImageId } from '#libs/model';
import type { ContainerPort, ContainerState } from '#libs/runtime';
import { containerFilterNames, selectContainers } from './container-filters.js';
import { existingContainer, linkedContainer } from '../events/container-lookup.js';
import { exposedPorts } from './exposed-ports.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { presentContainer, presentSummary, type ContainerSizes } from './view/container-view.js';
import { forOlderClient } from './view/older-views.js';
import type { UnnamedNetworks } from '../networks/container-networks.js';

export function listRoutes(deps: ContainerRouteDependencies): Route[] {
  const { runtime, images, execs, nowMs } = deps;
  const exposedBy = ({ config }: ContainerState): string[] => exposedPorts(deps, config);
  const portsOf = ({ config }: ContainerState): ContainerPort[] => deps.networks?.ports.shown(config) ?? [];
  const unnamed = (): UnnamedNetworks => deps.networks?.unnamed() ?? { bridgeId: '', ofTasks: [] };
  const sizesOf = async (state: ContainerState): Promise<ContainerSizes> => ({
    written: await runtime.writtenBytes(state.config.id),
    image: images.find(state.config.image.id)?.sizeBytes ?? 0,
  });
  const inspect = async (state: ContainerState, { query, version }: ApiRequest): Promise<object> => {
    const shown = presentContainer(state, {
      execIds: execs.ofContainer(state.config.id),
      exposed: exposedBy(state),
      ports: portsOf(state),
      unnamed: unnamed(),
      sizes: queryFlag(query, 'size') ? await sizesOf(state) : undefined,
    });
    return forOlderClient(shown, version);
  };
  return [
    {
      method: 'GET',
      path: '/containers/json',
      async handler(request, response) {
        const { query } = request;
        const limit = Number(query.get('limit') || 0);
        if (!Number.isInteger(limit)) {
          throw invalidArgument(
            `strconv.Atoi: parsing ${JSON.stringify(query.get('limit'))}: invalid syntax`,
          );
        }
        const networks = unnamed();
        const chosen = selectContainers(runtime.list(), {
          filters: parseFilters(query.get('filters'), containerFilterNames),
          showAll: queryFlag(query, 'all'),
          limit,
          imageFamily: (reference) => familyOf(images, reference),
          published: (state) => portsOf(state).map(({ hostPort, protocol }) => `${hostPort}/${protocol}`),
          exposed: exposedBy,
          unnamed: networks,
        });
        const withSizes = queryFlag(query, 'size');
        const now = nowMs();
        const linkedNames = linkedNamesOf(runtime.list());
        const summaries: object[] = [];
        for (const state of chosen) {
          summaries.push({
            ...presentSummary(state, {
              nowMs: now,
              exposed: exposedBy(state),
              ports: portsOf(state),
              unnamed: networks,
              image: imageShown(deps, state),
              linkedNames: linkedNames.get(state.config.id) ?? [],
              ...(withSizes ? { sizes: await sizesOf(state) } : {}),
            }),
            ...(request.version[1] < 52
              ? {}
              : { Health: { Status: state.health.status, FailingStreak: state.health.failingStreak } }),
          });
        }
        response.json(200, summaries);
      },
    },
    {
      method: 'GET',
      path: '/containers/:id/json',
      async handler(request, response) {
        const state = existingContainer(runtime, request.params['id']);
        response.json(200, await inspect(state, request));
      },
    },
    {
      method: 'GET',
      path: '/containers/:owner/:alias/json',
      async handler(request, response) {
        const { owner = '', alias = '' } = request.params;
        const state = linkedContainer(runtime, owner, alias);
        response.json(200, await inspect(state, request));
      },
    },
  ];
}

/** Returns the IDs of an image and of all images built on it. */
function familyOf(images: ContainerRouteDependencies['images'], reference: string): ReadonlySet<ImageId> {
  const first = images.find(reference);
  const family = new Set(first === undefined ? [] : [first.id]);
  // The loop also visits images that it adds.
  for (const id of family) for (const child of images.childrenOf(id)) family.add(child);
  return family;
}

/** Returns, by container ID, the names that links from other containers give it, such as `/web/db`. */
function linkedNamesOf(all: readonly ContainerState[]): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const { config } of all) {
    for (const { container, alias } of config.network.links ?? [])
      names.set(container, [...(names.get(container) ?? []), `/${config.name}/${alias}`]);
  }
  return names;
}

/**
 * Returns the image name that the container was created from, or the image ID if the image still exists but that name
 * no longer refers to it.
 */
function imageShown({ images }: ContainerRouteDependencies, { config }: ContainerState): string {
  const { id, reference } = config.image;
  const hasMoved = images.find(reference)?.id !== id && images.find(id) !== undefined;
  return hasMoved ? id : reference;
}
