/** The node's containers, execs and volumes as Docker's routes. */
import type { Route } from '#libs/docker-api';
import type { ContainerId } from '#libs/model';
import { archiveRoutes } from './archive/archive-routes.js';
import { commitRoute } from './archive/commit-route.js';
import { attachRoutes } from './attach-route.js';
import { AutoRemover } from './auto-remover.js';
import { changeRoutes } from './change-routes.js';
import { findContainer } from '../events/container-lookup.js';
import { checkedRequest, createContainer, createRoute, type CreateOptions } from './create-route.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { execRoutes } from './exec-routes.js';
import { ExecTable } from './exec-table.js';
import { lifecycleRoutes, removeContainer } from './lifecycle-routes.js';
import { listRoutes } from './list-routes.js';
import { logRoute } from './log-route.js';
import { statsRoute } from './stats-route.js';
import { topRoute } from './top-route.js';
import { volumeRoutes } from '../volumes/volume-routes.js';
import { watchVolumeUse } from '../volumes/volume-events.js';

export interface ContainerEngine {
  routes: Route[];
  /** Throws if `create` would reject this body whatever the image. */
  check(body: unknown): Promise<void>;
  /**
   * Creates a container as `POST /containers/create` does. For callers within the agent, such as tasks and build steps.
   */
  create(body: unknown, options?: CreateOptions): Promise<ContainerId>;
  /** Removes a container as `DELETE /containers/:id?force=1&v=1` does. */
  remove(id: ContainerId): Promise<void>;
  /** Checks whether a container or exec in a request path is on this node. */
  local: { hasContainer(reference: string): boolean; hasExec(id: string): boolean };
  /**
   * Starts removing exited `--rm` containers, and restarts containers by their policies. Call it after the runtime has
   * started.
   */
  start(): void;
  stop(): void;
}

export function createContainerEngine(options: Omit<ContainerRouteDependencies, 'execs'>): ContainerEngine {
  const execs = new ExecTable();
  const deps: ContainerRouteDependencies = { ...options, execs };
  const remover = new AutoRemover(options);
  let stops: (() => void)[] = [];
  return {
    routes: containerRoutes(deps, remover),
    check: async (body) => void (await checkedRequest(deps, body)),
    create: (body, how) => createContainer(deps, body, how).then(({ id }) => id),
    remove: (id) => removeContainer(options.runtime, remover, id),
    local: {
      hasContainer(reference) {
        try {
          return findContainer(options.runtime, reference) !== undefined;
        } catch {
          // The reference is ambiguous. Treat it as local, so that this node's route reports the error.
          return true;
        }
      },
      hasExec: (id) => execs.has(id),
    },
    start() {
      remover.start();
      options.runtime
        .resume()
        .catch((error: unknown) => options.log(error, 'cannot restart containers after the agent started'));
      stops = [
        options.runtime.watch((event) => {
          if (event.type === 'destroy') execs.forget(event.id);
          if (event.type === 'die') execs.dropUnstarted(event.id);
        }),
        watchVolumeUse(options.runtime, options.notify),
      ];
    },
    stop() {
      remover.stop();
      for (const stop of stops) stop();
    },
  };
}

export function containerRoutes(deps: ContainerRouteDependencies, remover: AutoRemover): Route[] {
  return [
    ...listRoutes(deps),
    createRoute(deps),
    ...lifecycleRoutes(deps, remover),
    ...changeRoutes(deps),
    ...archiveRoutes(deps),
    commitRoute(deps),
    ...attachRoutes(deps),
    logRoute(deps),
    ...execRoutes(deps),
    statsRoute(deps),
    topRoute(deps),
    ...volumeRoutes({ ...deps, removeContainer: (id) => removeContainer(deps.runtime, remover, id) }),
  ];
}
