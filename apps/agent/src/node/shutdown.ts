/** Stops all of a node's containers, and defines the route that shuts the node down. */
import type { Route } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { reachesAny, type ContainerRuntime, type ContainerState } from '#libs/runtime';
import type { Log } from '#libs/log';

const usualGraceMsMax = 10_000;

/**
 * Stops every container on the node with its own stop signal and grace period, capped at `graceMsMax`. All stop
 * concurrently, so the slowest one decides how long it takes. Restart policies apply again at the next start. Returns
 * the stopped containers.
 */
export async function stopAllContainers(
  runtime: Pick<ContainerRuntime, 'list' | 'stop'>,
  log: Log,
  graceMsMax = usualGraceMsMax,
): Promise<ContainerState[]> {
  const running = runtime.list().filter(({ phase }) => phase === 'running');
  const stopped: ContainerState[] = [];
  await Promise.all(
    running.map(async (container) => {
      const { config } = container;
      try {
        await runtime.stop(config.id, {
          ...(config.stopGraceMs > graceMsMax ? { graceMs: graceMsMax } : {}),
          nodeGoesDown: true,
        });
        stopped.push(container);
      } catch (error) {
        log('warn', 'cannot stop a container', { container: config.id, error });
      }
    }),
  );
  return stopped;
}

/**
 * Stops the containers that use these volumes and that the leader would not stop, because a standby cannot take over
 * while they run.
 */
export async function stopPlainUsersOf(
  volumes: readonly string[],
  runtime: Pick<ContainerRuntime, 'list' | 'stop'>,
  log: Log,
): Promise<ContainerState[]> {
  const isUser = ({ config: { labels, mounts } }: ContainerState): boolean =>
    reachesAny({ mounts }, volumes) &&
    (labels['com.docker.swarm.task.id'] === undefined ||
      !mounts.some((mount) => mount.type === 'volume' && volumes.includes(mount.name)));
  return stopAllContainers(
    { list: () => runtime.list().filter(isUser), stop: runtime.stop.bind(runtime) },
    log,
    Infinity,
  );
}

/** `POST /_enxame/shutdown?containers=stop|keep`. Only local clients may call it, never another node. */
export function shutdownRoute(shutDown: (options: { stopContainers: boolean }) => Promise<void>): Route {
  return {
    method: 'POST',
    path: '/_enxame/shutdown',
    async handler(request, response) {
      if (request.caller.kind !== 'local') {
        throw new EnxameError('forbidden', 'a node can only be shut down through its local socket');
      }
      const containers = request.query.get('containers') ?? 'keep';
      if (containers !== 'stop' && containers !== 'keep') {
        throw invalidArgument('"containers" must be "stop" or "keep"');
      }
      await shutDown({ stopContainers: containers === 'stop' });
      response.empty(204);
    },
  };
}
