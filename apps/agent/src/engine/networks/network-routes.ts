/** `/networks`: the node's predefined and user-defined networks, and the cluster networks that the manager stores. */
import {
  anyValue,
  exchangeOf,
  labelsMatch,
  parseFilters,
  peekJson,
  prunableBy,
  pruneFilterNames,
  validateBody,
  type Route,
} from '#libs/docker-api';
import { EnxameError, type NodeConfig } from '#libs/model';
import type { NodeNetwork } from '#libs/network';
import type { ContainerRuntime, NodePlugins } from '#libs/runtime';
import type { ClusterAccess } from '../../node/cluster-access.js';
import type { ClusterForward } from '../front-door/cluster-forward.js';
import { defaultNetworkName } from './container-interfaces.js';
import type { ContainerNetworks } from './container-networks.js';
import { withoutEnded } from './exited-containers.js';
import { driverOf, type LocalNetworkRecord, type LocalNetworks } from './local-networks.js';
import { isLocalRequest, isPluginDriver, LocalNetworkCreateDto } from './network-create.dto.js';
import { predefinedNetwork, predefinedNetworkIds } from './network-ids.js';
import type { NetworkMaker } from './network-maker.js';
import type { NetworkConfigRecord, NetworkConfigs } from './network-configs.js';
import { listOfCluster, pruneClusterNetworks, type CallCluster } from './network-prune.js';
import { usersOf, usersOfBridge, usersOfCluster } from './network-users.js';
import { presentNetwork, presentStatus, presentUsers, scopeOf, type OwnNetwork } from './network-view.js';

const waitMs = 10_000;
const networkFilterNames = ['dangling', 'driver', 'id', 'label', 'name', 'scope', 'type'] as const;

export interface NetworkRouteOptions {
  config: NodeConfig;
  startedAtMs: number;
  forward: ClusterForward;
  network: Pick<NodeNetwork, 'localNetwork' | 'clusterNetworks'>;
  networks: LocalNetworks;
  configs: NetworkConfigs;
  maker: Pick<NetworkMaker, 'create' | 'remove' | 'removeConfig'>;
  containers: ContainerNetworks;
  runtime: Pick<ContainerRuntime, 'get' | 'wait'>;
  cluster: Pick<ClusterAccess, 'findNetwork'>;
  plugins: Pick<NodePlugins, 'networks'>;
  nowMs(): number;
}

interface NetworkAsked {
  Name?: unknown;
  Driver?: unknown;
  ConfigOnly?: unknown;
}

/** Returns the plugin that should create the network, if any. */
function pluginAsked({ Driver: driver, ConfigOnly }: NetworkAsked): string | undefined {
  const isOfPlugin = typeof driver === 'string' && driver !== 'overlay' && isPluginDriver(driver);
  return isOfPlugin && ConfigOnly !== true ? driver : undefined;
}

export function networkRoutes(options: NetworkRouteOptions): Route[] {
  const { config, startedAtMs, forward, networks, configs, maker, containers } = options;
  const predefinedIds = predefinedNetworkIds(config);
  const drivers = [
    ...(config.network.own?.hasNoBridge ? [] : (['bridge'] as const)),
    'host',
    'null',
  ] as const;
  const predefined: OwnNetwork[] = drivers.map((driver) => {
    const name = driver === 'null' ? 'none' : driver;
    return {
      id: predefinedIds[name],
      name,
      driver,
      isPredefined: true,
      createdAtMs: startedAtMs,
      users: () =>
        name === defaultNetworkName
          ? usersOfBridge(containers.running(), options.network.localNetwork())
          : [],
    };
  });
  const ownOf = (record: LocalNetworkRecord): OwnNetwork => ({
    ...record,
    driver: driverOf(record),
    isPredefined: false,
    record,
    users: () => usersOf(containers.running(), record.id),
  });
  const ofConfig = (settings: NetworkConfigRecord): OwnNetwork => ({
    ...settings,
    driver: 'null',
    isPredefined: false,
    settings,
    users: () => [],
  });
  const ofCluster = (): OwnNetwork[] =>
    forward.hasManager()
      ? []
      : options.network.clusterNetworks().map((item) => ({
          ...item,
          driver: 'overlay',
          isPredefined: false,
          item,
          users: () => usersOfCluster(containers.running(), item),
        }));
  const find = (reference: string): OwnNetwork | undefined => {
    const meant = predefinedNetwork(predefinedIds, reference);
    const fixed = predefined.find(({ name }) => name === meant);
    const record = fixed === undefined ? networks.find(reference) : undefined;
    const settings = (fixed ?? record) ? undefined : configs.find(reference);
    return (
      fixed ??
      (record && ownOf(record)) ??
      (settings && ofConfig(settings)) ??
      ofCluster().find(({ name, id }) => name === reference || id === reference)
    );
  };
  const present = (own: OwnNetwork, withUsers: boolean): Record<string, unknown> =>
    presentNetwork(own, { withUsers, bridge: options.network.localNetwork() });
  const callCluster: CallCluster = (method, path) => forward.call(method, path, waitMs);
  const list: Route['handler'] = async (request, response) => {
    const filters = parseFilters(request.query.get('filters'), networkFilterNames);
    // On a manager node, the cluster networks come from the manager's list instead.
    const records = networks.list().filter((record) => !(record.ofCluster && forward.hasManager()));
    const all = [...predefined, ...records.map(ownOf), ...configs.list().map(ofConfig), ...ofCluster()];
    const own = all.filter(
      ({ name, id, driver, isPredefined, record, item, users }) =>
        anyValue(filters, 'name', (value) => name.includes(value)) &&
        anyValue(filters, 'id', (value) => id.startsWith(value)) &&
        anyValue(filters, 'driver', (value) => driver === value) &&
        anyValue(filters, 'scope', (value) => value === scopeOf({ item, record })) &&
        anyValue(filters, 'type', (value) => value === (isPredefined ? 'builtin' : 'custom')) &&
        anyValue(
          filters,
          'dangling',
          (value) => (value === 'true' || value === '1') === (!isPredefined && users().length === 0),
        ) &&
        labelsMatch(filters, 'label', (record ?? item)?.labels ?? {}),
    );
    const cluster = forward.hasManager()
      ? await listOfCluster<unknown>(callCluster, `/networks?${request.query.toString()}`)
      : [];
    response.json(200, [...cluster, ...own.map((each) => present(each, false))]);
  };

  return [
    { method: 'GET', path: '/networks', handler: list },
    // Docker also serves this list with a trailing slash.
    { method: 'GET', path: '/networks/', handler: list },
    {
      method: 'GET',
      path: '/networks/:id',
      async handler(request, response) {
        const reference = request.params['id'] ?? '';
        const scope = request.query.get('scope') ?? '';
        const found = scope === 'swarm' && forward.hasManager() ? undefined : find(reference);
        const own = found === undefined || scope === '' || scope === scopeOf(found) ? found : undefined;
        if (own !== undefined)
          return response.json(200, {
            ...present(own, true),
            ...(request.version[1] < 52 ? {} : presentStatus(own, options.network.localNetwork())),
          });
        if (!forward.hasManager() || (scope !== '' && scope !== 'swarm'))
          throw new EnxameError('not-found', `network ${reference} not found`);
        const { status, body } = await forward.read(`/networks/${encodeURIComponent(reference)}`, waitMs);
        response.json(status, status === 200 ? withOwnUsers(body as { Id: string }) : body);
      },
    },
    {
      method: 'POST',
      path: '/networks/create',
      async handler(request, response) {
        const { body, exchange } = await peekJson(request);
        const asked = (body ?? {}) as NetworkAsked;
        const plugin = pluginAsked(asked);
        const pluginScope = plugin === undefined ? undefined : await options.plugins.networks.scopeOf(plugin);
        // A network of a plugin with global scope belongs to the cluster, whatever scope was requested.
        if (!isLocalRequest(asked) || (forward.hasManager() && pluginScope === 'global')) {
          const isTaken = [...networks.list(), ...configs.list()].some(({ name }) => name === asked.Name);
          if (isTaken) throw new EnxameError('conflict', `network with name ${asked.Name} already exists`);
          return forward.pass(exchange);
        }
        const own = validateBody(LocalNetworkCreateDto, body);
        // A manager lists local and cluster networks together, so their names must not clash. Without a leader, the
        // name counts as free.
        if (forward.hasManager() && (await options.cluster.findNetwork(own.Name))?.name === own.Name)
          throw new EnxameError('conflict', `network with name ${own.Name} already exists`);
        response.json(201, { Id: await maker.create(own, pluginScope), Warning: '' });
      },
    },
    {
      method: 'POST',
      path: '/networks/prune',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), pruneFilterNames);
        const prunable = prunableBy(filters, options.nowMs());
        const ofCluster = forward.hasManager() ? await pruneClusterNetworks(callCluster, prunable) : [];
        const unused = networks
          .list()
          .filter((record) => !record.ofCluster && prunable(record))
          .filter(({ id }) => usersOf(containers.running(), id).length === 0);
        for (const record of unused) await maker.remove(record);
        response.json(200, { NetworksDeleted: [...ofCluster, ...unused.map(({ name }) => name)] });
      },
    },
    {
      method: 'DELETE',
      path: '/networks/:id',
      async handler(request, response) {
        const reference = request.params['id'] ?? '';
        const own = find(reference);
        if (own?.isPredefined) {
          throw new EnxameError('forbidden', `${reference} is a pre-defined network and cannot be removed`);
        }
        if (own?.settings !== undefined) {
          maker.removeConfig(own.settings);
          return response.empty(204);
        }
        // Only a manager could know other networks. On other nodes, return 404 as GET does, because clients continue
        // after a 404.
        if (own === undefined && !forward.hasManager())
          throw new EnxameError('not-found', `network ${reference} not found`);
        if (own?.record === undefined || own.record.ofCluster) return forward.pass(exchangeOf(request));
        const users = await withoutEnded(options.runtime, own.users());
        if (users.length > 0) {
          const names = users.map((user) => `name:"${user.config.name}" id:"${user.config.id.slice(0, 12)}"`);
          throw new EnxameError(
            'forbidden',
            `error while removing network: network ${own.name} has active endpoints (${names.join(', ')})`,
          );
        }
        await maker.remove(own.record);
        response.empty(204);
      },
    },
  ];

  /** Adds this node's containers to the manager's view of a cluster network. */
  function withOwnUsers(shown: { Id: string }): object {
    const item = options.network.clusterNetworks().find(({ id }) => id === shown.Id);
    const users = item === undefined ? [] : usersOfCluster(containers.running(), item);
    if (users.length === 0) return shown;
    return { ...shown, Containers: presentUsers(shown.Id, users) };
  }
}
