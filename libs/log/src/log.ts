/**
 * The log of a node's processes, written to standard output: readable lines for the systemd journal and for terminals,
 * and one JSON object per line otherwise.
 */
import { fstatSync } from 'node:fs';
import { isatty } from 'node:tty';
import { describeError, type NodeConfig } from '#libs/model';
import { pino } from 'pino';
import { readableLine, type Level } from './readable-line.js';
import { sourcePositions } from './source-positions.js';

/** The function through which a process's components log. The process's entry point decides where the lines go. */
export type Log = (level: Level, message: string, fields?: Record<string, unknown>) => void;

const waitingBytesMax = 256 * 1024;
const levels: readonly Level[] = ['debug', 'info', 'warn', 'error'];

/** Whether standard output is a stream of systemd's journal: systemd.exec(5), JOURNAL_STREAM. */
export function isJournal(): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(1);
  return stream === `${dev}:${ino}`;
}

export function createLog(
  process: 'agent' | 'manager',
  config: Pick<NodeConfig, 'logLevel' | 'nodeName'>,
): Log {
  // Writes are synchronous, because the last lines before a crash matter most.
  const output = pino.destination({ dest: 1, sync: true, maxLength: waitingBytesMax });
  // The process keeps running if the disk is full. Buffered lines are written once there is space again.
  output.on('error', () => undefined);
  const forJournal = isJournal();
  const isForPeople = forJournal || isatty(1);
  const logger = pino({ level: 'debug', base: { process, node: config.nodeName } }, output);
  return (level, message, fields = {}) => {
    // Filter here instead of in pino, because the configured level may change while the node runs.
    if (levels.indexOf(level) < levels.indexOf(config.logLevel)) return;
    const { error, ...rest } = fields;
    const stack = error instanceof Error ? { stack: sourcePositions(error.stack ?? '') } : {};
    const described = error === undefined ? {} : { error: describeError(error), ...stack };
    const all = { ...rest, ...described };
    if (isForPeople) output.write(readableLine({ level, process, message, fields: all }, forJournal));
    else logger[level](all, message);
  };
}
