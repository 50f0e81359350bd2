/** Reads the first packet of a TCP connection or UDP flow, as a container sent it. Pure. */
import { formatIpv4 } from '../ipv4.js';
import { formatIpv6 } from '../ipv6.js';

export interface FirstPacket {
  destination: string;
  /** The same for all packets of one connection. */
  flow: string;
  /** The packet with a valid checksum. Absent if it was truncated, or is neither TCP nor UDP. */
  resendable?: Buffer;
}

/** By IP protocol number: TCP and UDP. */
const checksumOffsets = new Map([
  [6, 16],
  [17, 6],
]);

export function readFirstPacket(bytes: Buffer): FirstPacket | undefined {
  const header = readHeader(bytes);
  if (header === undefined) return undefined;
  const { protocol, addresses, destination, headerBytes, totalBytes } = header;
  const packet = Buffer.from(bytes);
  const segment = packet.subarray(headerBytes);
  const flow = `${protocol} ${addresses.toString('hex')} ${segment.toString('hex', 0, 4)}`;
  const offset = checksumOffsets.get(protocol);
  if (offset === undefined || totalBytes !== bytes.length || segment.length < offset + 2)
    return { destination, flow };
  // A container's kernel leaves the checksum to the network card, so the packet has none yet (RFC 1071).
  segment.writeUInt16BE(0, offset);
  const sum = sumOfWords(addresses) + protocol + segment.length + sumOfWords(segment);
  segment.writeUInt16BE(0xffff - (sum % 0xffff), offset);
  return { destination, flow, resendable: packet };
}

function readHeader(bytes: Buffer) {
  const first = bytes[0] ?? 0;
  if (first >= 0x45 && first <= 0x4f && bytes.length >= 20)
    return {
      protocol: bytes.readUInt8(9),
      addresses: bytes.subarray(12, 20),
      destination: formatIpv4(bytes.readUInt32BE(16)),
      headerBytes: 4 * (first & 15),
      totalBytes: bytes.readUInt16BE(2),
    };
  if (first >> 4 !== 6 || bytes.length < 40) return undefined;
  return {
    protocol: bytes.readUInt8(6),
    addresses: bytes.subarray(8, 40),
    destination: formatIpv6(BigInt(`0x${bytes.toString('hex', 24, 40)}`)),
    headerBytes: 40,
    totalBytes: 40 + bytes.readUInt16BE(4),
  };
}

function sumOfWords(bytes: Buffer): number {
  return bytes.reduce((sum, byte, index) => sum + (index % 2 === 0 ? byte << 8 : byte), 0);
}
