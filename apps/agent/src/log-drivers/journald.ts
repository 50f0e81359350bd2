/** Encodes entries in the native protocol of systemd's journal (systemd.io/JOURNAL_NATIVE_PROTOCOL). Pure. */
import type { LogMessage, LogSource } from './log-message.js';

const priorities = { stdout: '6', stderr: '3' } as const;
const newline = 0x0a;

export function journalEntry(
  { time, stream, text, isPartial, piece }: LogMessage,
  source: LogSource,
): Buffer {
  const { containerId, containerName, imageName, tag, attributes } = source;
  return Buffer.concat([
    ...Object.entries(attributes).map(([name, value]) => field(fieldName(name), value)),
    field('CONTAINER_ID', containerId.slice(0, 12)),
    field('CONTAINER_ID_FULL', containerId),
    field('CONTAINER_NAME', containerName),
    field('CONTAINER_TAG', tag),
    field('IMAGE_NAME', imageName),
    field('SYSLOG_IDENTIFIER', tag),
    field('SYSLOG_TIMESTAMP', time),
    ...(piece === undefined
      ? []
      : [
          field('CONTAINER_PARTIAL_ID', piece.id),
          field('CONTAINER_PARTIAL_ORDINAL', String(piece.ordinal)),
          field('CONTAINER_PARTIAL_LAST', String(!isPartial)),
        ]),
    ...(isPartial ? [field('CONTAINER_PARTIAL_MESSAGE', 'true')] : []),
    field('PRIORITY', priorities[stream]),
    field('MESSAGE', text),
  ]);
}

/** Field names may contain only capitals, digits and underscores. A leading underscore is reserved for the journal. */
function fieldName(name: string): string {
  return name
    .toUpperCase()
    .replace(/[^A-Z0-9_]/g, '_')
    .replace(/^_+/, '');
}

/** A value that contains newlines is prefixed with its length. */
function field(name: string, value: string | Buffer): Buffer {
  const bytes = Buffer.from(value);
  if (!bytes.includes(newline)) return Buffer.concat([Buffer.from(`${name}=`), bytes, Buffer.of(newline)]);
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(bytes.length));
  return Buffer.concat([Buffer.from(`${name}\n`), length, bytes, Buffer.of(newline)]);
}
