/** The route through which managers search this node's logs. */
import type { Route } from '#libs/docker-api';
import { describeError, logSearchPath, type LogBatch, type LogSearch } from '#libs/model';
import { drained } from '../engine/containers/log-frames.js';
import type { LogHistory } from './log-history.js';

/** Lets the manager tell a search that finds nothing from a node that is gone. */
const keepAliveMs = 2_000;

export function logSearchRoute(history: LogHistory): Route {
  return {
    method: 'GET',
    path: logSearchPath,
    async handler({ query, signal }, response) {
      const search = JSON.parse(query.get('search') ?? '') as LogSearch;
      const output = response.stream(200, { 'Content-Type': 'application/x-ndjson' });
      const write = async (line: string): Promise<void> => {
        if (!output.write(line)) await drained(output, signal);
      };
      const keepAlive = setInterval(() => output.writableNeedDrain || output.write('{}\n'), keepAliveMs);
      try {
        await history.search(search, write, signal);
      } catch (error) {
        await write(`${JSON.stringify({ fault: describeError(error) } satisfies LogBatch)}\n`);
      } finally {
        clearInterval(keepAlive);
      }
      output.end();
    },
  };
}
