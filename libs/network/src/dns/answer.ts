/** Answers one DNS query from the zone, or decides to forward it. Pure: the caller supplies the order of addresses. */
import dnsPacket from 'dns-packet';
import type { Answer, DecodedPacket, Packet } from 'dns-packet';
import { formatIpv6, isIpv6 } from '../ipv6.js';
import { headerBytes } from './message.js';
import type { Zone } from './zone.js';

/** Short, so that clients notice changes in the cluster quickly. */
export const recordTtlSeconds = 5;
/** Fits any path without fragments; larger answers go over TCP. */
const datagramBytesMax = 1232;
const plainDatagramBytes = 512;

/**
 * The record types that are answered locally for containers' names, as in Docker. Other types, such as TXT and SOA, are
 * forwarded, because an alias may be a public domain. MX gets an empty answer, which makes mail programs use the name's
 * address (RFC 5321, section 5.1).
 */
const ownTypes = new Set(['A', 'AAAA', 'MX']);
/** A compressed name that points at the question's name (RFC 1035, section 4.1.4). */
const questionName = Buffer.of(0xc0, headerBytes);

const responseCode = {
  noError: 0,
  formatError: 1,
  serverFailure: 2,
  nameError: 3,
  notImplemented: 4,
} as const;
export type ResponseCode = keyof typeof responseCode;

/** `dns-packet` types flags as one number; these are the bits of RFC 1035 section 4.1.1. */
const recursionAvailable = 1 << 7;

export function respond(query: DecodedPacket, code: ResponseCode, answers: Answer[] = []): Packet {
  const recursionDesired = (query.flags ?? 0) & dnsPacket.RECURSION_DESIRED;
  const authoritative = code === 'noError' || code === 'nameError' ? dnsPacket.AUTHORITATIVE_ANSWER : 0;
  return {
    type: 'response',
    id: query.id ?? 0,
    flags: responseCode[code] | recursionDesired | recursionAvailable | authoritative,
    questions: query.questions ?? [],
    answers,
    additionals: edns(query)
      ? [
          {
            type: 'OPT',
            name: '.',
            udpPayloadSize: datagramBytesMax,
            flags: 0,
            options: [],
          } as unknown as Answer,
        ]
      : [],
  };
}

interface OptRecord {
  type: string;
  udpPayloadSize?: number;
}

function edns(query: DecodedPacket): OptRecord | undefined {
  return ((query.additionals ?? []) as OptRecord[]).find((record) => record.type === 'OPT');
}

/** Returns the size of the largest datagram that this client accepts. */
export function datagramLimitBytes(query: DecodedPacket): number {
  const offered = edns(query)?.udpPayloadSize ?? plainDatagramBytes;
  return Math.min(datagramBytesMax, Math.max(plainDatagramBytes, offered));
}

/** Returns the address in a PTR query's name, which lists IPv4 bytes or IPv6 nibbles in reverse order. */
function addressOfPointer(name: string): string | undefined {
  const match = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.in-addr\.arpa$/i.exec(name);
  if (match) return `${match[4]}.${match[3]}.${match[2]}.${match[1]}`;
  const digits = /^((?:[0-9a-f]\.){32})ip6\.arpa$/i.exec(name)?.[1]?.split('.').reverse().join('');
  return digits === undefined ? undefined : formatIpv6(BigInt(`0x${digits}`));
}

/** Returns the response, or `forward` if the query is not for the cluster's zone. */
export function answerFromZone(
  zone: Zone,
  query: DecodedPacket,
  networkIds: readonly string[],
  order: (addresses: string[]) => string[],
  { asker = '', stack }: { asker?: string; stack?: string | undefined } = {},
): Packet | 'forward' {
  // Bits 11 to 14 are the opcode; only 0, a standard query, is served.
  if (((query.flags ?? 0) >>> 11) & 15) return respond(query, 'notImplemented');
  const questions = query.questions ?? [];
  const question = questions[0];
  if (!question || questions.length !== 1) return respond(query, 'formatError');
  const name = question.name.replace(/\.$/, '');
  if (question.class !== undefined && question.class !== 'IN') return 'forward';
  const pointer = addressOfPointer(name);
  if (pointer !== undefined && question.type === 'PTR') {
    const data = zone.reverse(pointer, networkIds);
    if (data === undefined) return 'forward';
    return respond(query, 'noError', [{ type: 'PTR', name: question.name, ttl: recordTtlSeconds, data }]);
  }
  if (!ownTypes.has(question.type)) return 'forward';
  const meant = zone.meant(name, asker, networkIds);
  const addresses = zone.lookup(meant.name, meant.networkIds, stack);
  if (addresses === undefined) return 'forward';
  const answers = order(addresses).map(
    (data): Answer => ({
      type: isIpv6(data) ? 'AAAA' : 'A',
      name: question.name,
      ttl: recordTtlSeconds,
      data,
    }),
  );
  // An empty answer says that the name exists but has no record of this type.
  const asked = answers.filter(({ type }) => type === question.type);
  return respond(query, 'noError', asked);
}

/**
 * Encodes a response whose answers all have the question's name. Unlike `dns-packet`, it compresses that name, so that
 * about twice as many addresses fit in a datagram. If answers do not fit, omits them and sets the truncation bit.
 */
export function encodeResponse({ answers = [], ...response }: Packet, limitBytes: number): Buffer {
  const empty = dnsPacket.encode(response);
  const records: Buffer[] = [];
  let bytes = empty.length;
  for (const answer of answers) {
    // The root name takes one byte.
    const fields = dnsPacket.encode({ answers: [{ ...answer, name: '.' }] }).subarray(headerBytes + 1);
    bytes += questionName.length + fields.length;
    if (bytes > limitBytes) break;
    records.push(Buffer.concat([questionName, fields]));
  }
  const at = dnsPacket.encodingLength({ questions: response.questions });
  const message = Buffer.concat([empty.subarray(0, at), ...records, empty.subarray(at)]);
  message.writeUInt16BE(records.length, 6);
  if (records.length < answers.length)
    message.writeUInt16BE(message.readUInt16BE(2) | dnsPacket.TRUNCATED_RESPONSE, 2);
  return message;
}
