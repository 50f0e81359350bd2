/** Formats a log entry for people: the message, then the fields, then the stack trace. Does no I/O. */
export type Level = 'debug' | 'info' | 'warn' | 'error';

/** The prefixes from which the systemd journal reads a line's level. See sd-daemon(3). */
const journalPrefixes = { debug: '<7>', info: '<6>', warn: '<4>', error: '<3>' } satisfies Record<
  Level,
  string
>;

export interface LogLine {
  level: Level;
  /** The process that logs: agent or manager. */
  process: string;
  message: string;
  fields: Readonly<Record<string, unknown>>;
}

export function readableLine({ level, process, message, fields }: LogLine, forJournal: boolean): string {
  const { stack, ...rest } = fields;
  const shown = Object.entries(rest)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => ` ${name}=${shownValue(value)}`);
  // The journal stores the time and level separately.
  const start = forJournal ? '' : `${level.toUpperCase().padEnd(5)} `;
  const lines = [`${start}${process}: ${message}${shown.join('')}`, ...stackLines(stack)];
  const prefix = forJournal ? journalPrefixes[level] : '';
  return lines.map((line) => `${prefix}${line.replaceAll('\n', '\\n')}\n`).join('');
}

function shownValue(value: unknown): string {
  const text = typeof value === 'string' ? value : (JSON.stringify(value) ?? String(value));
  return /^[^\s"=]+$/.test(text) || typeof value === 'object' ? text : JSON.stringify(text);
}

/** Returns only the frames. The first lines would repeat the error's message. */
function stackLines(stack: unknown): string[] {
  if (typeof stack !== 'string') return [];
  return stack.split('\n').filter((line) => /^\s+at /.test(line));
}
