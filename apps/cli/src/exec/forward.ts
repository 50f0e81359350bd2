/**
 * `enxame forward`. Each local connection opens its own channel to the service, so new connections still work after a
 * rollout, and the token is checked each time.
 */
import { ApiError, pathOf } from '#libs/api-client';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { warn } from '../output.js';
import { UserError } from '../user-error.js';
import { useChannel } from './open-channel.js';

export async function forward(service: string, ports: string): Promise<void> {
  const { local, port } = parsePorts(ports);
  const endpoint = currentEndpoint();
  const path = pathOf('forwardPort', { params: { id: service }, body: { port } });
  const { error } = await useChannel(endpoint, path, { port, dryRun: true }, { output: process.stdout });
  if (error !== undefined) throw new UserError(error);

  const relay = async (socket: Socket): Promise<void> => {
    const exit = await useChannel(
      endpoint,
      path,
      { port },
      {
        input: socket,
        output: socket,
        onStart: (channel) => socket.on('error', () => channel.close()),
        onOutputEnd: () => socket.end(),
      },
    );
    if (exit.error !== undefined && !socket.destroyed) throw new UserError(exit.error);
  };
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    relay(socket.on('error', () => socket.destroy())).catch((failure: Error) => {
      // A reset tells the local program that what it has received is incomplete.
      if (socket.writable) socket.resetAndDestroy();
      else socket.destroySoon();
      if (failure instanceof ApiError && [401, 403].includes(failure.status)) server.emit('error', failure);
      else warn(failure.message);
    });
  });
  await once(server.listen(local, '127.0.0.1'), 'listening').catch(
    ({ code, message }: NodeJS.ErrnoException) => {
      const reason =
        code === 'EADDRINUSE' ? 'it is in use' : code === 'EACCES' ? 'permission denied' : message;
      throw new UserError(
        `cannot listen on port ${local}: ${reason}. To use a free port: enxame forward ${service} 0:${port}`,
      );
    },
  );
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  console.log(`Forwarding ${address} to port ${port} of ${service}. Press Ctrl-C to stop.`);
  await once(server, 'close');
}

function parsePorts(text: string): { local: number; port: number } {
  const [, first, second] = /^(?:(\d{0,5}):)?(\d{1,5})(?:\/tcp)?$/i.exec(text.trim()) ?? [];
  const [local, port] = [Number(first ?? second), Number(second)];
  if (port >= 1 && Math.max(local, port) <= 65_535) return { local, port };
  throw new UserError(
    `invalid port ${JSON.stringify(text)}: expected a TCP port such as 5432, or LOCAL:PORT`,
  );
}
