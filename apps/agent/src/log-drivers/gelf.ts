/** Graylog's Extended Log Format 1.1, and its chunks for UDP. Pure. */
import type { LogMessage, LogSource } from './log-message.js';

const levels = { stdout: 6, stderr: 3 } as const;
/** Small enough, including the chunk header, for Ethernet's MTU of 1,500 bytes. */
const chunkBytesMax = 1420;
const chunkHeadBytes = 12;
const chunksMax = 128;

export function gelfMessage({ time, stream, text }: LogMessage, source: LogSource): Buffer {
  const seconds = Math.floor(Date.parse(`${time.slice(0, 19)}Z`) / 1000);
  const additional: Record<string, unknown> = {
    _command: source.command,
    _container_id: source.containerId,
    _container_name: source.containerName,
    _created: new Date(source.createdAtMs).toISOString(),
    _image_id: source.imageId,
    _image_name: source.imageName,
    _tag: source.tag,
  };
  for (const [name, value] of Object.entries(source.attributes)) {
    // GELF reserves `_id`, and allows only letters, digits, `_`, `.` and `-` in names of fields.
    const safe = `_${name.replace(/[^\w.-]/g, '_')}`;
    additional[safe === '_id' ? '__id' : safe] = value;
  }
  const fields = { version: '1.1', host: source.hostname, short_message: text.toString('utf8') };
  const known = JSON.stringify({ ...fields, level: levels[stream], ...additional });
  // Write the timestamp as text, because a JavaScript number would round its decimals.
  return Buffer.from(`${known.slice(0, -1)},"timestamp":${seconds}.${time.slice(20, 23)}}`);
}

/**
 * Splits a message into GELF datagrams, chunking it if necessary. Undefined if it is longer than GELF allows. `id` is 8
 * random bytes.
 */
export function datagramsOf(message: Buffer, id: Buffer): Buffer[] | undefined {
  if (message.length <= chunkBytesMax) return [message];
  const room = chunkBytesMax - chunkHeadBytes;
  const count = Math.ceil(message.length / room);
  if (count > chunksMax) return undefined;
  return Array.from({ length: count }, (_, i) =>
    Buffer.concat([
      Buffer.from([0x1e, 0x0f]),
      id,
      Buffer.from([i, count]),
      message.subarray(i * room, (i + 1) * room),
    ]),
  );
}
