/**
 * `POST /containers/:id/attach` and its WebSocket variant. A client that attaches before the start gets the output from
 * the first byte.
 */
import { exchangeOf, queryFlag, type ApiRequest, type Route } from '#libs/docker-api';
import { EnxameError, invalidArgument, isEnxameError } from '#libs/model';
import type { ContainerConfig } from '#libs/runtime';
import type { Duplex } from 'node:stream';
import { existingContainer } from '../events/container-lookup.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import { parseDetachKeys } from './detach-keys.js';
import { awaitFirstOutput } from './first-output.js';
import { drained, frameLines } from './log-frames.js';
import { delayFirstOutput } from './delay-first-output.js';
import { bridge } from './stream-bridge.js';
import { openWebSocket } from './web-socket.js';

const rawStream = 'application/vnd.docker.raw-stream';
const logWaitMs = 100;

export function attachRoutes(deps: ContainerRouteDependencies): Route[] {
  return [
    {
      method: 'POST',
      path: '/containers/:id/attach',
      async handler(request, response) {
        let config: ContainerConfig;
        try {
          config = attachable(deps, request);
        } catch (error) {
          if (!isEnxameError(error)) throw error;
          // Send the error as plain text, because clients read this response as a raw stream, never as JSON. Set
          // Content-Length, or the sizes of chunked encoding would appear in the message.
          const words = `${error.message}\r\n`;
          const length = String(Buffer.byteLength(words));
          const headers = { 'Content-Type': rawStream, 'Content-Length': length, Connection: 'close' };
          response.stream(error.httpStatus, headers).end(words);
          return;
        }
        await attach(deps, request, config, () =>
          response.hijack(config.tty ? rawStream : 'application/vnd.docker.multiplexed-stream'),
        );
      },
    },
    {
      method: 'GET',
      path: '/containers/:id/attach/ws',
      async handler(request) {
        const config = attachable(deps, request);
        if (typeof request.headers['sec-websocket-key'] !== 'string')
          throw invalidArgument('not a WebSocket request: the Sec-WebSocket-Key header is missing');
        const exchange = exchangeOf(request);
        const take = (): Duplex => openWebSocket(exchange.request, exchange.takeConnection());
        await attach(deps, request, config, take, { raw: true });
      },
    },
  ];
}

function attachable({ runtime }: ContainerRouteDependencies, request: ApiRequest): ContainerConfig {
  const { config, paused, restarting } = existingContainer(runtime, request.params['id']);
  parseDetachKeys(request.query.get('detachKeys') ?? '');
  if (paused) {
    throw new EnxameError(
      'conflict',
      `container ${request.params['id']} is paused, unpause the container before attach`,
    );
  }
  if (restarting) {
    throw new EnxameError(
      'conflict',
      `container ${request.params['id']} is restarting, wait until the container is running`,
    );
  }
  return config;
}

async function attach(
  deps: ContainerRouteDependencies,
  request: ApiRequest,
  config: ContainerConfig,
  take: () => Duplex,
  options: { raw: boolean } = { raw: false },
): Promise<void> {
  const { runtime, log } = deps;
  const { query } = request;
  const notify = (action: string): void => deps.notify({ type: 'container', action, id: config.id });
  const stdin = queryFlag(query, 'stdin') && config.openStdin;
  const stdout = queryFlag(query, 'stdout');
  const stderr = queryFlag(query, 'stderr');
  const tty = config.tty || options.raw;
  // Attach before responding, so that the attachment is already waiting if the client starts the container at once.
  const attaching = queryFlag(query, 'stream')
    ? runtime.attach(config.id, { stdin, signal: request.signal })
    : undefined;
  attaching?.catch((error: unknown) => {
    if (!isEnxameError(error)) log(error, `cannot attach to container ${config.id}`);
  });
  const connection = take();
  connection.on('error', () => connection.destroy());
  notify('attach');
  if (queryFlag(query, 'logs')) {
    // Use a longer delay if the client wants only the log. On a busy machine, the usual delay may be too short.
    await delayFirstOutput(request, attaching === undefined ? logWaitMs : undefined);
    const state = runtime.get(config.id);
    if (attaching === undefined && state !== undefined) await awaitFirstOutput(deps, state, request.signal);
    for await (const lines of runtime.logs(config.id, { follow: false, stdout, stderr })) {
      if (!connection.write(frameLines(lines, { tty }))) await drained(connection, request.signal);
    }
  }
  if (attaching === undefined) {
    connection.end();
    return;
  }
  try {
    const attachment = await attaching;
    const outcome = await bridge({
      connection,
      process: attachment,
      framed: !tty,
      detachable: tty,
      stdin,
      // A terminal sends all its output as stdout.
      stdout,
      stderr,
      detachKeys: query.get('detachKeys') ?? '',
    });
    attachment.close();
    if (outcome === 'left') notify('detach');
  } catch (error) {
    // The response head has been sent, so the only way to report the error is to close the connection.
    connection.destroy();
    if (!isEnxameError(error)) throw error;
  }
}
