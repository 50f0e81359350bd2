/** Starting, stopping, waiting for and removing a container. */
import { queryFlag, type Route } from '#libs/docker-api';
import { EnxameError, invalidArgument, isEnxameError, type ContainerId } from '#libs/model';
import {
  volumesReachedBy,
  type ContainerConfig,
  type ContainerExit,
  type ContainerRuntime,
  type ContainerState,
} from '#libs/runtime';
import type { AutoRemover } from './auto-remover.js';
import { existingContainer, isUp } from '../events/container-lookup.js';
import { refuseOldCopy } from '../volumes/old-copy.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { settleNetworkOwner } from './network-owner.js';

type Condition = 'not-running' | 'next-exit' | 'removed';

export function lifecycleRoutes(deps: ContainerRouteDependencies, remover: AutoRemover): Route[] {
  const { runtime } = deps;
  return [
    {
      method: 'POST',
      path: '/containers/:id/start',
      async handler(request, response) {
        const state = existingContainer(runtime, request.params['id']);
        const start = (now: ContainerState): Promise<boolean> => startOnce(deps, remover, now);
        const isStarted = await (deps.networks?.inTurn(state.config.id, start) ?? start(state));
        response.empty(isStarted ? 204 : 304);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/stop',
      async handler(request, response) {
        const state = existingContainer(runtime, request.params['id']);
        const options = stopOptionsOf(request.query);
        if (!isUp(state)) return response.empty(304);
        await runtime.stop(state.config.id, options);
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/restart',
      async handler(request, response) {
        const state = existingContainer(runtime, request.params['id']);
        const { id } = state.config;
        const options = stopOptionsOf(request.query);
        const restart = async (now: ContainerState): Promise<void> => {
          try {
            if (isUp(now)) deps.networks?.beforeRestart(now.config);
            else await prepareOthers(deps, now);
            await remover.spare(id, () => runtime.restart(id, options));
          } finally {
            deps.networks?.afterStart(id);
          }
        };
        await (deps.networks?.inTurn(id, restart) ?? restart(state));
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/kill',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        try {
          await runtime.kill(config.id, request.query.get('signal') || 'SIGKILL');
        } catch (error) {
          if (!isEnxameError(error) || error.code !== 'conflict') throw error;
          throw new EnxameError(
            'conflict',
            `cannot kill container: ${request.params['id']}: ${error.message}`,
            { cause: error },
          );
        }
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/pause',
      async handler(request, response) {
        await runtime.pause(existingContainer(runtime, request.params['id']).config.id);
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/unpause',
      async handler(request, response) {
        await runtime.unpause(existingContainer(runtime, request.params['id']).config.id);
        response.empty(204);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/resize',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        const size = sizeOf(request.query);
        await runtime.resize(config.id, size);
        deps.notify({
          type: 'container',
          action: 'resize',
          id: config.id,
          attributes: { height: String(size.rows), width: String(size.columns) },
        });
        response.empty(200);
      },
    },
    {
      method: 'POST',
      path: '/containers/:id/wait',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        const condition = conditionOf(request.query.get('condition'));
        const waiting = waitFor(runtime, config.id, condition, request.signal);
        // Clients send the wait request before the start, and start the container once they have received this response
        // head.
        const output = response.stream(200, { 'Content-Type': 'application/json' });
        const exit = await waiting;
        if (exit === undefined) return;
        const error = exit.error === undefined ? {} : { Error: { Message: exit.error } };
        output.end(`${JSON.stringify({ StatusCode: exit.exitCode, ...error })}\n`);
      },
    },
    {
      method: 'DELETE',
      path: '/containers/:owner/:alias',
      async handler(request, response) {
        const { owner = '', alias = '' } = request.params;
        if (!queryFlag(request.query, 'link'))
          throw new EnxameError('not-found', `No such container: ${owner}/${alias}`);
        await removeLink(runtime, owner, alias);
        response.empty(204);
      },
    },
    {
      method: 'DELETE',
      path: '/containers/:id',
      async handler(request, response) {
        const { query } = request;
        const state = existingContainer(runtime, request.params['id']);
        if (queryFlag(query, 'link'))
          throw invalidArgument(
            `cannot remove the default link name of the container: name a link as CONTAINER/ALIAS`,
          );
        await endAndRemove(runtime, state, queryFlag(query, 'force'));
        if (queryFlag(query, 'v')) await remover.removeAnonymousVolumes(state.config);
        response.empty(204);
      },
    },
  ];
}

/** Starts a container. Returns false if it is already running. */
async function startOnce(
  deps: ContainerRouteDependencies,
  remover: AutoRemover,
  state: ContainerState,
): Promise<boolean> {
  const { runtime, networks } = deps;
  const { id } = state.config;
  if (state.paused) throw new EnxameError('conflict', 'cannot start a paused container, try unpause instead');
  if (isUp(state)) return false;
  try {
    await prepareOthers(deps, state);
    await runtime.run(id);
  } catch (error) {
    remover.afterEnd(id);
    throw error;
  } finally {
    networks?.afterStart(id);
  }
  return true;
}

/**
 * Checks this container's volumes and the namespaces that it joins, and prepares its networks and ports. A failure is
 * recorded in the container's state.
 */
async function prepareOthers(
  { runtime, networks, volumes }: ContainerRouteDependencies,
  state: ContainerState,
): Promise<void> {
  try {
    for (const mount of state.config.mounts)
      for (const name of volumesReachedBy(mount)) refuseOldCopy(volumes.get(name));
    refusePrivateIpc(runtime, state.config);
    await settleNetworkOwner(runtime, state);
    await networks?.beforeStart(state.config);
  } catch (error) {
    if (isEnxameError(error)) await runtime.refuseStart(state.config.id, error);
    throw error;
  }
}

/** `docker rm --link web/db`: removes the alias `db` from `web`, effective at its next start. */
async function removeLink(runtime: ContainerRuntime, owner: string, alias: string): Promise<void> {
  const { config } = existingContainer(runtime, owner);
  const { links = [] } = config.network;
  const link = links.find((each) => each.alias === alias);
  if (link === undefined) throw invalidArgument(`Cannot get parent ${owner} for link /${owner}/${alias}`);
  const address = runtime.get(link.container)?.config.network.interfaces[0]?.address;
  const host = config.inspect?.hostConfig as { Links?: string[] | null } | undefined;
  const shown = (host?.Links ?? []).filter((text) => !text.endsWith(`/${alias}`));
  await runtime.update(config.id, {
    inspect: { ...config.inspect, hostConfig: { ...host, Links: shown.length === 0 ? null : shown } },
    network: {
      ...config.network,
      links: links.filter((each) => each !== link),
      hosts: config.network.hosts.filter((line) => !line.startsWith(`${address} ${alias} `)),
    },
  });
}

/**
 * Throws if the container whose IPC namespace is joined does not share it. This is checked at the start, because that
 * container may have been removed or replaced since the create.
 */
function refusePrivateIpc(runtime: ContainerRuntime, config: ContainerConfig): void {
  const mode = config.namespaces?.ipc;
  if (mode === undefined || typeof mode === 'string') return;
  const shown = runtime.get(mode.container)?.config.inspect?.hostConfig as { IpcMode?: string } | undefined;
  if (shown?.IpcMode !== 'private' && shown?.IpcMode !== 'none') return;
  throw invalidArgument(
    `can't join IPC of container ${mode.container}: non-shareable IPC (hint: use IpcMode:shareable for the donor container)`,
  );
}

/** Removes a container in any state, with its anonymous volumes. */
export async function removeContainer(
  runtime: ContainerRuntime,
  remover: AutoRemover,
  id: ContainerId,
): Promise<void> {
  const state = existingContainer(runtime, id);
  await endAndRemove(runtime, state, true);
  await remover.removeAnonymousVolumes(state.config);
}

async function endAndRemove(
  runtime: ContainerRuntime,
  { config, phase, restarting }: ContainerState,
  force: boolean,
): Promise<void> {
  if (force && (phase === 'running' || restarting)) await endByForce(runtime, config.id);
  try {
    await runtime.remove(config.id);
  } catch (error) {
    if (!force || !isEnxameError(error)) throw error;
    // The container had `--rm`, and the auto-remover removed it first.
    if (error.code === 'not-found') return;
    const now = runtime.get(config.id);
    // Retry if the container was starting and is now running.
    if (error.code !== 'conflict' || phase === 'running' || now === undefined || !isUp(now)) throw error;
    await endAndRemove(runtime, now, force);
  }
}

async function endByForce(runtime: ContainerRuntime, id: ContainerId): Promise<void> {
  try {
    await runtime.kill(id, 'SIGKILL');
    // Stop it too, so that its restart policy does not start it again.
    await runtime.stop(id, { signal: 'SIGKILL', graceMs: -1 });
  } catch (error) {
    const hasEnded = isEnxameError(error) && (error.code === 'conflict' || error.code === 'not-found');
    if (!hasEnded) throw error;
  }
}

function stopOptionsOf(query: URLSearchParams): { signal?: string; graceMs?: number } {
  const signal = query.get('signal');
  const graceMs = secondsOf(query.get('t'));
  return { ...(signal ? { signal } : {}), ...(graceMs === undefined ? {} : { graceMs }) };
}

function conditionOf(text: string | null): Condition {
  if (!text) return 'not-running';
  if (text === 'not-running' || text === 'next-exit' || text === 'removed') return text;
  throw invalidArgument(`invalid condition: ${JSON.stringify(text)}`);
}

/**
 * Resolves with undefined if the client disconnects first. Starts watching synchronously, so no later event is missed.
 */
function waitFor(
  runtime: ContainerRuntime,
  id: ContainerId,
  condition: Condition,
  signal: AbortSignal,
): Promise<ContainerExit | undefined> {
  const state = runtime.get(id);
  const noExit: ContainerExit = { exitCode: 0, oomKilled: false, finishedAtMs: 0 };
  if (condition === 'not-running' && (state === undefined || !isUp(state)))
    return Promise.resolve(state?.exit ?? noExit);
  return new Promise((resolve) => {
    let last = state?.exit;
    const finish = (exit: ContainerExit | undefined): void => {
      stopWatching();
      resolve(exit);
    };
    const stopWatching = runtime.watch((event) => {
      if (event.id !== id) return;
      if (event.type === 'die') last = event.exit;
      if (event.type === 'die' && condition !== 'removed') finish(event.exit);
      // A stop between two runs of a restart policy reports the previous run's exit.
      if (event.type === 'stop' && condition !== 'removed') finish(last ?? noExit);
      // A container that failed to start emits no `die` event, so its removal must also end the wait.
      if (event.type === 'destroy') finish(last ?? noExit);
    });
    signal.addEventListener('abort', () => finish(undefined), { once: true });
    if (signal.aborted) finish(undefined);
  });
}

function secondsOf(text: string | null): number | undefined {
  if (text === null || text === '') return undefined;
  const seconds = Number(text);
  if (!Number.isInteger(seconds))
    throw invalidArgument('invalid "t" parameter: must be a whole number of seconds');
  return seconds < 0 ? -1 : seconds * 1_000;
}

const terminalSideMax = 65_535;

/** Parses a terminal size from the `h` and `w` parameters. */
export function sizeOf(query: URLSearchParams): { rows: number; columns: number } {
  const side = (name: string): number => {
    const value = Number(query.get(name) || Number.NaN);
    if (!Number.isInteger(value) || value < 0 || value > terminalSideMax) {
      throw invalidArgument(
        `invalid resize ${name === 'h' ? 'height' : 'width'} ${JSON.stringify(query.get(name) ?? '')}: value out of range or not a number`,
      );
    }
    return value;
  };
  return { rows: side('h'), columns: side('w') };
}
