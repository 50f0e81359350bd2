/** `GET /events`: the whole cluster's events on a manager node, and this node's events on any other. */
import { exchangeOf, proxyTo, streamEvents, type Route } from '#libs/docker-api';
import { isEnxameError, type NodeConfig } from '#libs/model';
import type { Telemetry } from '#libs/telemetry';

export interface EventRouteDependencies {
  config: NodeConfig;
  telemetry: Telemetry;
  hasManager(): boolean;
  nowMs(): number;
}

export function eventRoutes(deps: EventRouteDependencies): Route[] {
  return [
    {
      method: 'GET',
      path: '/events',
      async handler(request, response) {
        if (request.caller.kind === 'local' && deps.hasManager()) {
          try {
            await proxyTo({ socketPath: deps.config.managerSocket }, exchangeOf(request));
            return;
          } catch (error) {
            // If the manager is unavailable, for example while it restarts, fall back to this node's own events.
            if (!isEnxameError(error) || error.code !== 'unavailable') throw error;
          }
        }
        await streamEvents((options) => deps.telemetry.events(options), request, response, deps.nowMs());
      },
    },
  ];
}
