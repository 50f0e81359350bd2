/** The TCP connections that a container serves, from the kernel's socket statistics. */
import { runCommand } from './command.js';
import { networkOf } from './plug.js';

/** A connection to one of the container's listening ports. */
export interface ServerSocket {
  /** The local and remote addresses. */
  name: string;
  /** The number of data segments since the connection opened. */
  received: number;
  sent: number;
  /** The time since data was last sent or received. */
  idleMs: number;
  /** The client sent data last. */
  awaitsAnswer: boolean;
  /** The server has written data that the client has not acknowledged yet. */
  hasUnsent: boolean;
}

/** In CLOSE-WAIT the client has nothing more to send, but may still be waiting for its answer. */
const openStates = new Set(['ESTAB', 'CLOSE-WAIT']);
/** Health checks, and processes of the container talking to each other. */
const loopback = /^(127\.|\[::1\]|\[::ffff:127\.)/;

/** Connections served in the network namespace of a process; none when the process is gone. */
export async function readServerSockets(pid: number): Promise<ServerSocket[]> {
  // -a and -t: TCP in every state, -n: numbers, -H: no header, -O: one line each, -i: the kernel's counts.
  const { code, stdout } = await runCommand('nsenter', [...networkOf(pid), 'ss', '-atnHOi']);
  return code === 0 ? parseServerSockets(stdout) : [];
}

/** Pure: the output of `ss -atnHOi`. */
export function parseServerSockets(text: string): ServerSocket[] {
  const lines = text.split('\n').map((line) => line.trim().split(/\s+/));
  const ports = new Set(lines.filter(([state]) => state === 'LISTEN').map((fields) => portOf(fields[3])));
  return lines
    .filter(
      ([state = '', , , local = '']) =>
        openStates.has(state) && ports.has(portOf(local)) && !loopback.test(local),
    )
    .map((fields) => {
      const counts = new Map(fields.map((field) => field.split(':', 2) as [string, string]));
      // `ss` omits counts that are zero.
      const count = (name: string): number => Number(counts.get(name) ?? 0);
      const [received, sent] = [count('data_segs_in'), count('data_segs_out')];
      const [receivedMs, sentMs] = [count('lastrcv'), count('lastsnd')];
      // The kernel's clock ticks every few milliseconds, so a request and a response can have the same age. A later ACK
      // means that the server sent last. Without one, assume that the side that sent more segments sent last.
      const isClientLast =
        receivedMs === sentMs ? count('lastack') >= receivedMs && received > sent : receivedMs < sentMs;
      return {
        name: `${fields[3]} ${fields[4]}`,
        received,
        sent,
        idleMs: Math.min(sentMs, receivedMs),
        awaitsAnswer: received > 0 && (sent === 0 || isClientLast),
        hasUnsent: fields[2] !== '0',
      };
    });
}

const portOf = (address = ''): string => address.slice(address.lastIndexOf(':') + 1);
