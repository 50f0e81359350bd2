/** Encodes log lines for a client in batches, because one write per line would dominate the cost. */
import type { LogLine } from '#libs/runtime';
import type { Writable } from 'node:stream';

const frameHeaderBytes = 8;

export type LinePrefix = (line: LogLine) => string;

/**
 * Returns the line prefix for `timestamps` and `details`, or undefined if neither is set. The prefix is always ASCII.
 */
export function linePrefix(options: {
  timestamps: boolean;
  details: boolean;
  /** Labels and variables that log options add to every line. */
  attributes: Readonly<Record<string, string>>;
}): LinePrefix | undefined {
  const attributes = Object.entries(options.attributes)
    .map(([name, value]) => `${queryEscape(name)}=${queryEscape(value)}`)
    .join(',');
  const details = options.details ? `${attributes} ` : '';
  if (options.timestamps) return (line) => `${line.time} ${details}`;
  return options.details ? () => details : undefined;
}

/** Escapes text as Go's url.QueryEscape does. */
function queryEscape(text: string): string {
  return encodeURIComponent(text)
    .replace(/%20/g, '+')
    .replace(/[!'()*]/g, (letter) => `%${letter.charCodeAt(0).toString(16).toUpperCase()}`);
}

export interface Framing {
  /** Raw, without frames. */
  tty: boolean;
  /**
   * Puts consecutive lines of one stream in a single frame, so that a client needs about a thousand writes for a
   * million lines. Otherwise each line has its own frame, as in Docker. Clients that process lines as they arrive rely
   * on that.
   */
  joined?: boolean;
  prefix?: LinePrefix | undefined;
}

export function frameLines(lines: readonly LogLine[], { tty, joined = false, prefix }: Framing): Buffer {
  // Prefixes are ASCII.
  const prefixes = prefix === undefined ? undefined : lines.map(prefix);
  let length = tty ? 0 : lines.length * frameHeaderBytes;
  for (let at = 0; at < lines.length; at++)
    length += (prefixes?.[at]?.length ?? 0) + (lines[at]?.data.length ?? 0);
  const bytes = Buffer.allocUnsafe(length);
  let offset = 0;
  let frame = 0;
  let framed: LogLine['stream'] | undefined;
  const endFrame = (): void => {
    if (framed !== undefined) bytes.writeUInt32BE(offset - frame - frameHeaderBytes, frame + 4);
  };
  for (let at = 0; at < lines.length; at++) {
    const { stream, data } = lines[at]!;
    if (!tty && (!joined || stream !== framed)) {
      endFrame();
      frame = offset;
      framed = stream;
      bytes.writeUInt32BE((stream === 'stdout' ? 1 : 2) << 24, offset);
      offset += frameHeaderBytes;
    }
    if (prefixes !== undefined) offset += bytes.write(prefixes[at] ?? '', offset, 'latin1');
    bytes.set(data, offset);
    offset += data.length;
  }
  endFrame();
  return bytes.subarray(0, offset);
}

/** Resolves when the stream has room again, or is closed. */
export function drained(output: Writable, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      output.off('drain', done);
      output.off('close', done);
      signal.removeEventListener('abort', done);
      resolve();
    };
    output.once('drain', done);
    output.once('close', done);
    signal.addEventListener('abort', done, { once: true });
    if (signal.aborted || output.destroyed) done();
  });
}
