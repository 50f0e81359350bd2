/**
 * Makes the balancer reset the waiting clients of a lost backend. The balancer resets a connection at the client's next
 * packet, but a client that waits for an answer sends none, and one that retransmits sends them ever more rarely. Only
 * the client knows the sequence number that a reset needs, so it is sent a SYN-ACK, which it answers with an ACK (RFC
 * 5961, 4.2).
 */
import { parseIpv4 } from '../ipv4.js';
import { parseIpv6 } from '../ipv6.js';
import { mustRun } from './command.js';
import type { ConnectionTable } from './connection-table.js';
import { isTranslated, parseConnections, serverWords, type Connection } from './connections.js';

const tcp = 6;
const tcpHeaderBytes = 20;
const synAndAck = 0x12;
const hopsMax = 64;

export async function nudgeClientsOf(
  backends: ReadonlySet<string>,
  table: ConnectionTable,
  portsProgram: string,
): Promise<void> {
  const lines = await table.linesWith([...backends].flatMap(serverWords), ['ipv4', 'ipv6']);
  const packets = [...parseConnections(lines)]
    .filter((each) => each.protocol === 'tcp' && backends.has(each.server.address) && isTranslated(each))
    .map((each) => `${synAckTo(each)}\n`);
  if (packets.length > 0) await mustRun(portsProgram, ['send'], packets.join(''));
}

/** Returns, in hexadecimal, a packet to the client from the address that it has connected to. */
function synAckTo({ family, client, destination }: Connection): string {
  const addresses = [destination, client]
    .map(({ address }) => (family === 'ipv4' ? hex(parseIpv4(address)!, 4) : hex(parseIpv6(address)!, 16)))
    .join('');
  const start = hex(destination.port, 2) + hex(client.port, 2) + hex(0, 8);
  const flagsAndWindow = hex((tcpHeaderBytes / 4) << 4, 1) + hex(synAndAck, 1) + hex(0xffff, 2);
  const sum = checksum(addresses + hex(tcp, 2) + hex(tcpHeaderBytes, 2) + start + flagsAndWindow);
  // The kernel fills in an IPv4 header's length, ID and checksum.
  const header =
    family === 'ipv4'
      ? `45${hex(0, 7)}${hex(hopsMax, 1)}${hex(tcp, 1)}${hex(0, 2)}`
      : `60${hex(0, 3)}${hex(tcpHeaderBytes, 2)}${hex(tcp, 1)}${hex(hopsMax, 1)}`;
  return header + addresses + start + flagsAndWindow + hex(sum, 2) + hex(0, 2);
}

const hex = (value: number | bigint, bytes: number): string => value.toString(16).padStart(2 * bytes, '0');

/** RFC 1071. */
function checksum(text: string): number {
  const sum = text.match(/.{4}/g)!.reduce((total, word) => total + Number.parseInt(word, 16), 0);
  return 0xffff - (sum % 0xffff || 0xffff);
}
