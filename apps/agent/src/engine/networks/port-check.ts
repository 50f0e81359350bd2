/** Checks whether a port of the node is free. */
import { EnxameError } from '#libs/model';
import { isIpv6 } from '#libs/network';
import type { ContainerConfig } from '#libs/runtime';
import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';
import type { HostPort } from './port-bindings.js';

export const portInUse = 'address already in use';

/**
 * Tries to bind the port. Returns `portInUse` or another reason if that fails, and undefined otherwise. SCTP ports are
 * not checked.
 */
export async function bindFailure({
  protocol,
  hostAddress = '0.0.0.0',
  hostPort,
}: HostPort): Promise<string | undefined> {
  if (protocol === 'sctp') return undefined;
  // Node refuses `ipv6Only` for an IPv4 socket.
  const ipv6Only = isIpv6(hostAddress);
  const code = await new Promise<string | undefined>((resolve) => {
    const failed = (error: NodeJS.ErrnoException): void => resolve(error.code ?? error.message);
    if (protocol === 'udp') {
      const socket = createSocket({ type: ipv6Only ? 'udp6' : 'udp4', ipv6Only });
      socket.once('error', failed);
      socket.bind({ address: hostAddress, port: hostPort, exclusive: true }, () =>
        socket.close(() => resolve(undefined)),
      );
    } else {
      const server = createServer();
      server.once('error', failed);
      server.listen({ host: hostAddress, port: hostPort, exclusive: true, ipv6Only }, () =>
        server.close(() => resolve(undefined)),
      );
    }
  });
  switch (code) {
    case 'EADDRINUSE':
      return portInUse;
    case 'EADDRNOTAVAIL':
      return 'cannot assign requested address';
    default:
      return code;
  }
}

/** Formats the host's side as `127.0.0.1:80` or `[::]:80`. */
export function placeOf({ hostAddress = '0.0.0.0', hostPort }: HostPort): string {
  return isIpv6(hostAddress) ? `[${hostAddress}]:${hostPort}` : `${hostAddress}:${hostPort}`;
}

/** Docker's error for a container whose ports cannot be published. */
export function publishingFailure({ id, name }: ContainerConfig, why: string): EnxameError {
  return new EnxameError(
    'internal',
    `failed to set up container networking: driver failed programming external connectivity on endpoint ${name} (${id}): ${why}`,
  );
}
