/** The node's end of `enxame exec`, `run` and `forward`. The manager has checked the caller and the request. */
import { Channel, type ChannelExit, type Route } from '#libs/docker-api';
import { callReportKind, describeError, wakePath, type ChannelRequest } from '#libs/model';
import { StartFailure } from '#libs/runtime';
import { PassThrough, type Duplex } from 'node:stream';
import { existingContainer } from '../engine/events/container-lookup.js';
import type { ClusterAccess } from '../node/cluster-access.js';
import { openTarget, type Target, type TargetDependencies } from './targets.js';

const useReportMs = 500;

export function wakeRoute(cluster: ClusterAccess): Route {
  return {
    method: 'POST',
    path: `${wakePath}/:service`,
    async handler({ params: { service = '' } }, response) {
      cluster.session?.publishReport(callReportKind, { [service]: 'waiting' });
      response.empty(204);
    },
  };
}

/** For the engine port, where only managers may call it. */
export function channelRoute(deps: TargetDependencies): Route {
  return {
    method: 'POST',
    path: '/containers/:id/channel',
    async handler(request, response) {
      const asked = (await request.json()) as ChannelRequest;
      const container = existingContainer(deps.runtime, request.params['id']);
      if (asked.keepsAwake !== undefined) keepAwake(deps.cluster, asked.keepsAwake, request.signal);
      const connection = response.hijack('application/vnd.docker.multiplexed-stream');
      await serve(connection, () => openTarget(deps, container, asked, request.signal));
    },
  };
}

function keepAwake(cluster: ClusterAccess, service: string, until: AbortSignal): void {
  const timer = setInterval(() => {
    cluster.session?.publishReport(callReportKind, { [service]: 'used' });
    if (until.aborted) clearInterval(timer);
  }, useReportMs);
}

async function serve(connection: Duplex, open: () => Promise<Target>): Promise<void> {
  const input = new PassThrough();
  let target: Target | undefined;
  const channel = new Channel(connection, {
    output: input,
    onMessage(message) {
      if (message.type === 'end') input.end();
      // Ignore a failed resize: the process may have exited, or have no terminal.
      if (message.type === 'resize') target?.resize?.(message).catch(() => undefined);
    },
  });
  channel.send({ type: 'started' });
  let exit: ChannelExit;
  try {
    target = await open();
    const { stdin, stdout, stderr, exited } = target;
    // If the program closes its input, discard the rest and carry on, because it may still have output.
    input.pipe(stdin).on('error', () => input.resume());
    [exit] = await Promise.all([
      exited,
      channel.sendAll(stdout).then(() => channel.send({ type: 'end' })),
      stderr && channel.sendAll(stderr, 2),
    ]);
  } catch (error) {
    exit = { code: error instanceof StartFailure ? error.exitCode : 1, error: describeError(error) };
  }
  channel.send({ type: 'exit', ...exit });
  await channel.closed;
}
