/** A line of a container's log on its way to a log driver. Pure. */
import type { LogLine } from '#libs/runtime';
import { fillTemplate, Struct } from '#libs/template';
import { createHash } from 'node:crypto';

/** Facts about a container that drivers send with each of its lines. */
export interface LogSource {
  containerId: string;
  containerName: string;
  imageId: string;
  imageName: string;
  command: string;
  createdAtMs: number;
  hostname: string;
  /** The expanded template of `--log-opt tag=`. */
  tag: string;
  /** The values that `--log-opt labels=`, `env=` and similar options select. */
  attributes: Readonly<Record<string, string>>;
}

export interface LogMessage {
  /** RFC 3339 in UTC with nine decimals. */
  time: string;
  stream: LogLine['stream'];
  /** The line without its newline. */
  text: Buffer;
  /** More of the same line follows. */
  isPartial: boolean;
  /**
   * Set on every piece of a split line, including the last, so that collectors can join them. `ordinal` counts from 1.
   */
  piece?: { id: string; ordinal: number };
}

const newline = 0x0a;
const shortIdLength = 12;

/** Converts one container's lines in their order, and numbers the pieces of split lines per stream. */
export function messagesOf(containerId: string): (line: LogLine) => LogMessage {
  const open = new Map<LogLine['stream'], NonNullable<LogMessage['piece']>>();
  return (line) => {
    const message = messageOf(line);
    const before = open.get(line.stream);
    if (before === undefined && !message.isPartial) return message;
    // Derive the ID from the first piece, so that a resent line has the same ID.
    const id =
      before?.id ?? createHash('sha256').update(`${containerId} ${line.stream} ${line.time}`).digest('hex');
    const piece = { id, ordinal: (before?.ordinal ?? 0) + 1 };
    if (message.isPartial) open.set(line.stream, piece);
    else open.delete(line.stream);
    return { ...message, piece };
  };
}

export function messageOf({ time, stream, data }: LogLine): LogMessage {
  const isPartial = data.at(-1) !== newline;
  return { time, stream, text: isPartial ? data : data.subarray(0, -1), isPartial };
}

/**
 * Expands a tag template: Go's text/template with Docker's field names. Drivers without their own default use
 * `{{.ID}}`.
 */
export function tagOf(template: string, source: Omit<LogSource, 'tag' | 'attributes'>): string {
  const { containerId, containerName, imageId, imageName, command, hostname } = source;
  const shortImage = imageId.replace(/^sha256:/, '').slice(0, shortIdLength);
  const data = new Struct({
    ID: containerId.slice(0, shortIdLength),
    FullID: containerId,
    Name: containerName,
    ImageID: shortImage,
    ImageFullID: imageId,
    ImageName: imageName,
    Command: command,
    Hostname: hostname,
    DaemonName: 'docker',
  });
  return fillTemplate(template, { data });
}
