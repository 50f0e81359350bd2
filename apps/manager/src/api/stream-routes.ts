/** Routes outside NestJS: streams, the agents' private routes, and any that need the client's API version. */
import { exchangeOf, proxyTo, streamEvents, type Route } from '#libs/docker-api';
import {
  describeError,
  managerLoops,
  managerOfNode,
  nodeStates,
  type ClusterView,
  type SwarmCounts,
} from '#libs/model';
import type { ApiDependencies } from './edge/providers.js';
import type { EngineClient } from './engine/engine-client.js';
import { healthRoute } from '../health/health-route.js';
import { logRoutes } from '../logs/log-routes.js';
import { presentClusterInfo } from '../swarm/swarm.presenter.js';

const infoWaitMsMax = 1_000;

export function streamRoutes(deps: ApiDependencies, client: EngineClient): Route[] {
  return [
    ...logRoutes({ store: deps.store, client, clock: deps.clock }),
    healthRoute(deps, client),
    {
      method: 'GET',
      path: '/events',
      async handler(request, response) {
        const leader = deps.leadership.leading ? undefined : deps.leadership.leaderNode();
        // Events in memory come together at the leader; with Redis every manager has them.
        if (leader !== undefined && deps.telemetry.health().kind === 'memory') {
          const query = request.query.toString();
          const path = `${managerOfNode}/events${query === '' ? '' : `?${query}`}`;
          return proxyTo(client.target(leader.id), exchangeOf(request), { path });
        }
        return streamEvents(
          (options) => deps.telemetry.events(options),
          request,
          response,
          deps.clock.nowMs(),
        );
      },
    },
    {
      method: 'GET',
      path: '/_enxame/counts',
      async handler(_request, response) {
        response.json(200, presentCounts(deps.store.view(), deps));
      },
    },
    {
      method: 'GET',
      path: managerLoops,
      async handler(_request, response) {
        response.json(200, deps.loops());
      },
    },
    {
      method: 'GET',
      path: '/_enxame/info',
      async handler(_request, response) {
        let error: string | undefined;
        try {
          await deps.leadership.current(infoWaitMsMax);
        } catch (cause) {
          // `docker info` tells what is known, and why that may be old.
          error = describeError(cause);
        }
        response.json(200, { ...presentInfo(deps.store.view()), ...(error === undefined ? {} : { error }) });
      },
    },
  ];
}

/** The cluster's part of `GET /info`. */
export function presentInfo(view: ClusterView): Record<string, unknown> {
  const managers = view.managers();
  return {
    nodes: view.nodes.size,
    managers: managers.length,
    cluster: presentClusterInfo(view),
    remoteManagers: managers.map((node) => ({ nodeId: node.id, address: node.manager?.address ?? '' })),
  };
}

/** For the metrics of the agent beside this manager. */
export function presentCounts(
  view: ClusterView,
  { leadership, latencies = {} }: Pick<ApiDependencies, 'leadership' | 'latencies'>,
): SwarmCounts {
  // A state that nothing is in counts 0, as with Swarm: boards show "no data" for what is not there.
  const nodes: Record<string, number> = Object.fromEntries(nodeStates.map((state) => [state, 0]));
  for (const { status } of view.nodes.all()) nodes[status.state] = (nodes[status.state] ?? 0) + 1;
  return {
    clusterId: view.cluster?.id ?? '',
    isLeader: leadership.leading,
    latencies,
    nodes,
    tasks: view.taskCounts,
    services: view.services.size,
    networks: view.networks.size,
    secrets: view.secrets.size,
    configs: view.configs.size,
  };
}
