/** Open connections to an address, from the kernel's connection table. Parsing is pure. */
import { readFile } from 'node:fs/promises';
import { probePort } from '#libs/balancer';
import type { ConnectionCount } from '../contract.js';
import { formatIpv6, isIpv6, parseIpv6 } from '../ipv6.js';

/** The kernel's timeouts in seconds. A connection's idle time is its timeout minus its remaining time. */
export interface ConntrackTimeouts {
  tcpEstablished: number;
  tcpUnacknowledged: number;
  tcpFinWait: number;
  tcpCloseWait: number;
  udp: number;
  udpStream: number;
}

const timeoutFiles: Record<keyof ConntrackTimeouts, string> = {
  tcpEstablished: 'nf_conntrack_tcp_timeout_established',
  tcpUnacknowledged: 'nf_conntrack_tcp_timeout_unacknowledged',
  tcpFinWait: 'nf_conntrack_tcp_timeout_fin_wait',
  tcpCloseWait: 'nf_conntrack_tcp_timeout_close_wait',
  udp: 'nf_conntrack_udp_timeout',
  udpStream: 'nf_conntrack_udp_timeout_stream',
};

export async function readConntrackTimeouts(): Promise<ConntrackTimeouts> {
  const entries = await Promise.all(
    Object.entries(timeoutFiles).map(async ([key, file]) => {
      return [key, Number(await readFile(`/proc/sys/net/netfilter/${file}`, 'utf8'))] as const;
    }),
  );
  return Object.fromEntries(entries) as unknown as ConntrackTimeouts;
}

export type Family = 'ipv4' | 'ipv6';

export interface Connection {
  family: Family;
  protocol: string;
  /** True if the connection is in the flow table, in which case it has no remaining time or state. */
  isOffloaded: boolean;
  remainingSeconds: number;
  state: string;
  client: Peer;
  /** The address that the client connects to. */
  destination: Peer;
  /** The actual destination, after any translation. */
  server: Peer;
}

interface Peer {
  address: string;
  port: number;
}

/** `/proc` prints IPv6 addresses with all their zeros, and `conntrack` without. */
function shortAddress(text = ''): string {
  const value = isIpv6(text) ? parseIpv6(text) : undefined;
  return value === undefined ? text : formatIpv6(value);
}

/** Returns search strings, one of which occurs in every line for a connection that this address serves. */
export function serverWords(address: string): string[] {
  const value = isIpv6(address) ? parseIpv6(address) : undefined;
  const long = value
    ?.toString(16)
    .padStart(32, '0')
    .replace(/.{4}(?!$)/g, '$&:');
  return [address, ...(long === undefined ? [] : [long])].map((text) => `src=${text} `);
}

/** Lines of `/proc/net/nf_conntrack`, or of `conntrack -L -o extended`. */
export function* parseConnections(table: string): Generator<Connection> {
  for (const line of table.split('\n')) {
    const fields = line.trim().split(/\s+/);
    const [family, , protocol = '', , remaining = '0', state = ''] = fields;
    if (family !== 'ipv4' && family !== 'ipv6') continue;
    const values = (name: string): string[] =>
      fields.filter((field) => field.startsWith(name)).map((field) => field.slice(name.length));
    const [sources, sourcePorts] = [values('src='), values('sport=')];
    if (sources.length < 2) continue;
    const peer = (address?: string, port = '0'): Peer => ({
      address: shortAddress(address),
      port: Number(port),
    });
    yield {
      family,
      protocol,
      isOffloaded: fields.includes('[OFFLOAD]'),
      remainingSeconds: Number(remaining),
      state: protocol === 'tcp' ? state : fields.includes('[UNREPLIED]') ? 'UNREPLIED' : 'REPLIED',
      client: peer(sources[0], sourcePorts[0]),
      destination: peer(values('dst=')[0], values('dport=')[0]),
      server: peer(sources[1], sourcePorts[1]),
    };
  }
}

export function isTranslated({ destination, server }: Connection): boolean {
  return destination.address !== server.address || destination.port !== server.port;
}

/**
 * Returns the seconds since the last packet, or undefined if the connection is closed, offloaded, or neither TCP nor
 * UDP.
 */
function idleSeconds(connection: Connection, timeouts: ConntrackTimeouts): number | undefined {
  const { protocol, isOffloaded, state, remainingSeconds } = connection;
  if (isOffloaded) return undefined;
  if (protocol === 'udp') {
    return (
      (state === 'REPLIED' && remainingSeconds > timeouts.udp ? timeouts.udpStream : timeouts.udp) -
      remainingSeconds
    );
  }
  if (protocol !== 'tcp') return undefined;
  switch (state) {
    case 'ESTABLISHED':
      // While data waits for its acknowledgement the kernel counts down from a shorter timeout.
      return remainingSeconds <= timeouts.tcpUnacknowledged
        ? timeouts.tcpUnacknowledged - remainingSeconds
        : timeouts.tcpEstablished - remainingSeconds;
    case 'SYN_SENT':
    case 'SYN_RECV':
      return 0;
    case 'FIN_WAIT':
      return timeouts.tcpFinWait - remainingSeconds;
    case 'CLOSE_WAIT':
      return timeouts.tcpCloseWait - remainingSeconds;
    default:
      return undefined;
  }
}

export interface CountQuery {
  /** The addresses of one container interface. */
  addresses: readonly string[];
  idleMs: number;
  isContainer(client: string): boolean;
}

/**
 * Counts the connections whose server has one of the addresses, translated or not, except the nodes' probes. A
 * connection is active if it carried a packet within `idleMs`. The kernel counts whole seconds, so it may count as
 * active for up to a second too long. The activity of connections in the flow table is unknown.
 */
export function countConnections(
  table: string,
  timeouts: ConntrackTimeouts,
  { addresses, idleMs, isContainer }: CountQuery,
): ConnectionCount & { offloaded: number } {
  const words = addresses.flatMap(serverWords);
  const lines = table.split('\n').filter((line) => words.some((word) => line.includes(word)));
  const count = { active: 0, known: 0, offloaded: 0, direct: [] as string[] };
  for (const connection of parseConnections(lines.join('\n'))) {
    const { server, client } = connection;
    if (!addresses.includes(server.address) || (connection.protocol === 'tcp' && server.port === probePort))
      continue;
    count.known++;
    if (connection.isOffloaded) count.offloaded++;
    if (!isTranslated(connection) && isContainer(client.address))
      count.direct.push(`${client.address} ${client.port}`);
    const idle = idleSeconds(connection, timeouts);
    if (idle !== undefined && idle * 1000 <= idleMs) count.active++;
  }
  return count;
}
