/** Reads the stream of `searchLogs`, and keeps the newest lines. Pure. */
import type { LogSearchBatch, MissingLogs } from '#libs/api-client';
import { shownText, type LogLine } from './log-buffer.js';

export const historyLinesMax = 5_000;

export class HistoryBuffer {
  lines: LogLine[] = [];
  missing: MissingLogs[] = [];
  isLoaded = false;
  readonly #decoder = new TextDecoder();
  #rest = '';
  #count = 0;

  push(chunk: Uint8Array): void {
    const batches = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split('\n');
    this.#rest = batches.pop()!;
    for (const batch of batches) {
      const { lines, missing, caughtUp } = JSON.parse(batch) as LogSearchBatch;
      if (missing) this.missing = [...this.missing.filter(({ node }) => node !== missing.node), missing];
      if (caughtUp) this.isLoaded = true;
      for (const { time, service, slot, taskId, node, stream, text } of lines) {
        const source = { name: slot === 0 ? node : `${service}.${slot}`, color: Math.max(0, slot - 1) };
        this.lines.push({
          number: this.#count++,
          time,
          taskId,
          source,
          text: shownText(text),
          isStderr: stream === 'stderr',
        });
      }
    }
    if (this.lines.length > 2 * historyLinesMax) this.lines = this.lines.slice(-historyLinesMax);
  }
}
