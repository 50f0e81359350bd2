/** Opens the listeners of the node's Docker API: its own sockets, and those from `hosts` in daemon.json. */
import { listenSharedUnix, listenUnix, type SocketAccess } from '#libs/files';
import { describeError, EnxameError, type ApiListener, type ApiTls } from '#libs/model';
import { readFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { once } from 'node:events';

/** Opens a listener. `attach` installs the request handlers on its server. */
export async function openListener(
  listener: ApiListener & { isShared?: boolean },
  access: SocketAccess,
  attach: (server: Server) => void,
): Promise<void> {
  const server: Server =
    listener.kind === 'tcp' && listener.tls !== undefined
      ? createTlsServer(tlsOptionsOf(listener.tls))
      : createServer();
  attach(server);
  if (listener.kind === 'unix')
    return (listener.isShared ? listenSharedUnix : listenUnix)(server, listener.path, access);
  const { address, port } = listener;
  await once(server.listen({ host: address, port }), 'listening').catch((cause: unknown) => {
    throw new EnxameError('conflict', `cannot listen at tcp://${address}:${port}: ${describeError(cause)}`);
  });
}

function tlsOptionsOf({ certificate, key, clientAuthority }: ApiTls): Parameters<typeof createTlsServer>[0] {
  return {
    cert: pemOf('tlscert', certificate),
    key: pemOf('tlskey', key),
    ...(clientAuthority === undefined
      ? {}
      : { ca: pemOf('tlscacert', clientAuthority), requestCert: true, rejectUnauthorized: true }),
    minVersion: 'TLSv1.2',
    // A client with no input closes its side at once, but keeps reading.
    allowHalfOpen: true,
  } as Parameters<typeof createTlsServer>[0];
}

function pemOf(setting: string, file: string): Buffer {
  try {
    return readFileSync(file);
  } catch (cause) {
    throw new EnxameError('invalid-argument', `${setting}: cannot read ${file}: ${describeError(cause)}`, {
      cause,
    });
  }
}
