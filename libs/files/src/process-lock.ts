/**
 * A lock that the kernel releases however its process exits, implemented as an abstract unix socket. It works among the
 * processes of one network namespace, and does not keep its process alive.
 */
import { createServer, type Server } from 'node:net';

export interface ProcessLock {
  release(): Promise<void>;
}

/** The size of `sun_path`. */
const addressBytes = 108;

/**
 * Returns undefined if the lock is taken. Node.js 20 pads an abstract address with zeros and later versions do not, so
 * one name has two addresses. The lock binds both, so that it works across Node.js versions.
 */
export async function takeLock(name: string): Promise<ProcessLock | undefined> {
  const address = `\0${name}`;
  const probe = await bind(address);
  if (probe === undefined) return undefined;
  await close(probe);
  const padded = await bind(address.padEnd(addressBytes, '\0'));
  if (padded === undefined) return undefined;
  // On a Node.js that pads addresses, this is the address that was just bound, so `exact` is undefined.
  const exact = await bind(address);
  return { release: async () => void (await Promise.all([close(padded), exact && close(exact)])) };
}

function bind(address: string): Promise<Server | undefined> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) =>
      error.code === 'EADDRINUSE' ? resolve(undefined) : reject(error),
    );
    server.listen(address, () => resolve(server.unref()));
  });
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => server.close(() => resolve()));
}
