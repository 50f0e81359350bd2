/** Fluentd's forward protocol in message mode: `[tag, time, record]` in MessagePack. Pure. */
import type { LogMessage, LogSource } from './log-message.js';

export function fluentdMessage(
  { time, stream, text, isPartial, piece }: LogMessage,
  { tag, containerId, containerName, attributes }: LogSource,
  options: { hasFractions: boolean },
): Buffer {
  const seconds = Math.floor(Date.parse(`${time.slice(0, 19)}Z`) / 1000);
  const partial = piece && {
    partial_message: 'true',
    partial_id: piece.id,
    partial_ordinal: String(piece.ordinal),
    partial_last: String(!isPartial),
  };
  const record: [string, Buffer][] = [
    ['container_id', Buffer.from(containerId)],
    ['container_name', Buffer.from(`/${containerName}`)],
    ['source', Buffer.from(stream)],
    ['log', text],
    ...Object.entries({ ...attributes, ...partial }).map(([name, value]): [string, Buffer] => [
      name,
      Buffer.from(value),
    ]),
  ];
  return Buffer.concat([
    Buffer.from([0x93]),
    stringOf(Buffer.from(tag)),
    options.hasFractions ? eventTime(seconds, Number(time.slice(20, 29))) : unsigned(seconds),
    mapHead(record.length),
    ...record.flatMap(([name, value]) => [stringOf(Buffer.from(name)), stringOf(value)]),
  ]);
}

/** Fluentd's EventTime, MessagePack extension type 0: seconds and nanoseconds. */
function eventTime(seconds: number, nanoseconds: number): Buffer {
  const bytes = Buffer.from([0xd7, 0x00, ...Array.from({ length: 8 }, () => 0)]);
  bytes.writeUInt32BE(seconds, 2);
  bytes.writeUInt32BE(nanoseconds, 6);
  return bytes;
}

function unsigned(value: number): Buffer {
  const bytes = Buffer.alloc(5, 0xce);
  bytes.writeUInt32BE(value, 1);
  return bytes;
}

function mapHead(size: number): Buffer {
  if (size < 16) return Buffer.from([0x80 | size]);
  const bytes = Buffer.alloc(3, 0xde);
  bytes.writeUInt16BE(size, 1);
  return bytes;
}

function stringOf(text: Buffer): Buffer {
  if (text.length < 32) return Buffer.concat([Buffer.from([0xa0 | text.length]), text]);
  const head = Buffer.alloc(5, 0xdb);
  head.writeUInt32BE(text.length, 1);
  return Buffer.concat([head, text]);
}
