/** The kernel operations that `PeerWatch` uses. */
import { connect } from 'node:net';
import { probePort, tableName, unansweredSetName } from '#libs/balancer';
import { mustRun } from './command.js';
import type { ProbeResult } from './peer-watch.js';

/**
 * Sends a SYN through the overlay to a task, from the node's own overlay address. The kernel on the task's node answers
 * with a reset, regardless of its agent's state or version. Probes take the same path as clients' packets, so they need
 * no open port and are encrypted if those are.
 */
export function probeTask(address: string, ownAddress: string, signal: AbortSignal): Promise<ProbeResult> {
  return new Promise((resolve) => {
    const socket = connect({ host: address, port: probePort, localAddress: ownAddress });
    const end = (result: ProbeResult): void => {
      socket.destroy();
      resolve(result);
    };
    signal.addEventListener('abort', () => end('silent'), { once: true });
    socket.on('connect', () => end('answered'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      end(code === 'ECONNREFUSED' ? 'answered' : 'absent'),
    );
  });
}

/** Addresses of tasks to which a client has just had to repeat its SYN. */
export async function readUnanswered(tag: string): Promise<string[]> {
  const listing = await mustRun('nft', ['list', 'set', 'ip', tableName(tag), unansweredSetName]);
  return listing.match(/\d+\.\d+\.\d+\.\d+/g) ?? [];
}
