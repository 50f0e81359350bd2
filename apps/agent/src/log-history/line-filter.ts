/** Finds lines in the bytes of a json-file log. Only records whose bytes may contain the text are parsed. Pure. */
import type { FoundLine, LogSearch } from '#libs/model';

export type LogRecord = Pick<FoundLine, 'time' | 'stream' | 'text'>;

export const newline = 0x0a;

type Filter = (records: Buffer) => LogRecord[];

/** The returned filter must be given the whole records of one file in their order, each with its newline. */
export function lineFilter(
  search: Pick<LogSearch, 'grep' | 'ignoreCase' | 'after' | 'before' | 'context'>,
): Filter {
  const { grep = '', ignoreCase = false, after = '', before, context = 0 } = search;
  const isInTime = ({ time }: LogRecord): boolean => time > after && (before === undefined || time < before);
  const pattern = new RegExp(literal(grep), ignoreCase ? 'i' : '');
  // Search for the longest part of the text that appears unchanged in the file. JSON escapes some characters, and a
  // byte search can ignore case only for ASCII.
  const [needle = ''] = grep
    .split(ignoreCase ? /["\\]|[^ -~]/ : /["\\\p{Cc}\ufffd]/u)
    .sort((a, b) => b.length - a.length);
  const matches: Filter = (records) => {
    const find = finder(records, needle, ignoreCase);
    const found: LogRecord[] = [];
    for (let at = find(0); at >= 0; ) {
      const end = records.indexOf(newline, at);
      if (end < 0) break;
      const record = parseRecord(records.toString('utf8', records.lastIndexOf(newline, at) + 1, end));
      if (record !== undefined && isInTime(record) && pattern.test(record.text)) found.push(record);
      at = find(end + 1);
    }
    return found;
  };
  if (context === 0 || grep === '') return matches;

  const earlier: LogRecord[] = [];
  let owed = 0;
  return (records) => {
    // Of records without a match, only the last few can be needed later.
    const from = owed > 0 || matches(records).length > 0 ? 0 : startOfLast(records, context);
    const found: LogRecord[] = [];
    for (const line of records.toString('utf8', from).split('\n').slice(0, -1)) {
      const record = parseRecord(line);
      if (record === undefined || !isInTime(record)) continue;
      if (pattern.test(record.text)) {
        found.push(...earlier.splice(0), record);
        owed = context;
      } else if (owed > 0) {
        found.push(record);
        owed--;
      } else if (earlier.push(record) > context) earlier.shift();
    }
    return found;
  };
}

function startOfLast(records: Buffer, count: number): number {
  let at = records.length - 1;
  for (let passed = 0; passed < count && at > 0; passed++) at = records.lastIndexOf(newline, at - 1);
  return at <= 0 ? 0 : at + 1;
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
