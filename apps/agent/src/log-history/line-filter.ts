/** Finds lines in the bytes of a json-file log. Only records whose bytes may contain the text are parsed. Pure. */
import type { FoundLine, LogSearch } from '#libs/model';

export type LogRecord = Pick<FoundLine, 'time' | 'stream' | 'text'>;

export const newline = 0x0a;

/** The returned filter must be given whole records, each with its newline. */
export function lineFilter({
  grep = '',
  ignoreCase = false,
  after = '',
}: Pick<LogSearch, 'grep' | 'ignoreCase' | 'after'>): (records: Buffer) => LogRecord[] {
  const pattern = new RegExp(literal(grep), ignoreCase ? 'i' : '');
  // Search for the longest part of the text that appears unchanged in the file. JSON escapes some characters, and a
  // byte search can ignore case only for ASCII.
  const [needle = ''] = grep
    .split(ignoreCase ? /["\\]|[^ -~]/ : /["\\\p{Cc}\ufffd]/u)
    .sort((a, b) => b.length - a.length);
  return (records) => {
    const find = finder(records, needle, ignoreCase);
    const found: LogRecord[] = [];
    for (let at = find(0); at >= 0; ) {
      const end = records.indexOf(newline, at);
      if (end < 0) break;
      const record = parseRecord(records.toString('utf8', records.lastIndexOf(newline, at) + 1, end));
      if (record !== undefined && record.time > after && pattern.test(record.text)) found.push(record);
      at = find(end + 1);
    }
    return found;
  };
}

const literal = (text: string): string => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

function finder(records: Buffer, needle: string, ignoreCase: boolean): (from: number) => number {
  if (needle === '') return (from) => from;
  if (!ignoreCase) return (from) => records.indexOf(needle, from);
  const text = records.toString('latin1');
  const pattern = new RegExp(literal(needle), 'gi');
  return (from) => {
    pattern.lastIndex = from;
    return pattern.exec(text)?.index ?? -1;
  };
}

function parseRecord(line: string): LogRecord | undefined {
  try {
    const { log, stream, time } = JSON.parse(line) as Omit<LogRecord, 'text'> & { log: string };
    return { time, stream, text: log.replace(/\r?\n$/, '') };
  } catch {
    // Skip an invalid record. A shim that was killed may have written only half of it.
    return undefined;
  }
}
