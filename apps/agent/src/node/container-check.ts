/** Sends the request of `enxame.check` to a task. Opens the connection as the gateway does. */
import { send, TimeoutError } from '#libs/http';
import {
  checkWaitMs,
  describeError,
  onlyIpv6,
  type CheckRequest,
  type CheckResult,
  type ListeningPort,
} from '#libs/model';
import type { ContainerState } from '#libs/runtime';
import { once } from 'node:events';
import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { connect as connectTls, type ConnectionOptions } from 'node:tls';

/** Like the gateway, offers both versions of HTTP, names no server, verifies none, and accepts old versions and ciphers. */
const tlsOptions: ConnectionOptions = {
  rejectUnauthorized: false,
  ALPNProtocols: ['h2', 'http/1.1'],
  minVersion: 'TLSv1',
  ciphers: 'DEFAULT:@SECLEVEL=0',
};

/** Connects only to the container itself. `source` is the address from which the gateway connects to tasks. */
export async function checkContainer(
  { config: { network, runtime } }: Pick<ContainerState, 'config'>,
  listeners: readonly ListeningPort[],
  request: CheckRequest,
  source: string,
): Promise<CheckResult> {
  const { port, path } = request;
  const isOnHost = network.mode === 'host';
  const listener = listeners.find(
    (each) => each.port === port && !each.isLoopback && each.address !== onlyIpv6,
  );
  // Without a visible listener, connect only if an external runtime may be hiding its sockets. Never do so on the
  // host's network, where the port may be another program's.
  if (listener === undefined && (runtime === undefined || isOnHost))
    return { passes: false, text: `GET ${path} found port ${port} closed` };
  const host = listener?.address ?? (isOnHost ? '127.0.0.1' : network.interfaces[0]?.address);
  if (host === undefined) return { passes: false, text: `GET ${path} cannot reach a task without a network` };
  return sendCheck({ host, port, ...(!isOnHost && { localAddress: source }) }, request);
}

/** Follows no redirect, and reads no body. Never rejects. */
export async function sendCheck(
  to: TcpNetConnectOpts,
  request: CheckRequest,
  waitMs = checkWaitMs,
): Promise<CheckResult> {
  let socket: Socket | undefined;
  let timer: NodeJS.Timeout | undefined;
  try {
    const status = await new Promise<number>((resolve, reject) => {
      timer = setTimeout(() => reject(new TimeoutError(waitMs)), waitMs);
      socket = connect(to).on('error', reject);
      statusFrom(socket, request).then(resolve, reject);
    });
    const passes = request.statuses.some(({ min, max }) => status >= min && status <= max);
    return { passes, text: `GET ${request.path} got status ${status}` };
  } catch (error) {
    const { code = describeError(error) } = error as NodeJS.ErrnoException;
    const fault = error instanceof TimeoutError ? error.message : `no ${request.protocol} response (${code})`;
    return { passes: false, text: `GET ${request.path} got ${fault}` };
  } finally {
    clearTimeout(timer);
    socket?.destroy();
  }
}

async function statusFrom(socket: Socket, { protocol, host, port, path }: CheckRequest): Promise<number> {
  await once(socket, 'connect');
  const tls = protocol === 'https' ? connectTls({ socket, ...tlsOptions }) : undefined;
  if (tls)
    await once(
      tls.on('error', () => undefined),
      'secureConnect',
    );
  const connection = tls ?? socket;
  const authority = host || `localhost:${port}`;
  // Send X-Forwarded-Proto, or a site that insists on HTTPS would redirect before it does any work.
  const headers = {
    'user-agent': 'enxame-check',
    accept: '*/*',
    ...(host && { 'x-forwarded-proto': 'https' }),
  };
  if (protocol !== 'h2c' && tls?.alpnProtocol !== 'h2') {
    const response = await send({ connection, path, headers: { host: authority, ...headers } });
    return response.on('error', () => undefined).statusCode!;
  }
  const http2 = await import('node:http2');
  const session = http2.connect(`${tls ? 'https' : 'http'}://localhost`, {
    createConnection: () => connection,
  });
  return new Promise<number>((resolve, reject) => {
    session
      .on('error', reject)
      .request({ ':path': path, ':authority': authority, ...headers })
      .on('error', reject)
      .on('response', (response) => resolve(response[':status']!))
      .on('close', () => reject(new Error('connection closed')));
  }).finally(() => session.destroy());
}
