/** The thread that searches and compresses logs, so that neither delays the agent. */
import { describeError, type LogBatch, type LogSearch } from '#libs/model';
import { parentPort, workerData } from 'node:worker_threads';
import type { LiveLog } from './history-folder.js';
import { Scan } from './scan.js';
import { compressAndTrim } from './compress-and-trim.js';

const root = workerData as string;
const searches = new Map<number, { scan: Scan; pass: AsyncGenerator<LogBatch, void> }>();

const calls = {
  compressAndTrim: (nowMs: number, bytesToFree: number) => compressAndTrim(root, nowMs, bytesToFree),
  async beginPass(id: number, search: LogSearch, live: LiveLog[]): Promise<void> {
    const scan = searches.get(id)?.scan ?? new Scan(root, search);
    searches.set(id, { scan, pass: scan.pass(live) });
  },
  /** A line of the response, or undefined at the end of the pass. */
  async next(id: number): Promise<string | undefined> {
    const batch = (await searches.get(id)?.pass.next())?.value;
    return batch ? `${JSON.stringify(batch)}\n` : undefined;
  },
  async end(id: number): Promise<void> {
    const search = searches.get(id);
    searches.delete(id);
    search?.scan.cancel();
    await search?.pass.return();
  },
};

export type HistoryCalls = typeof calls;

parentPort?.on(
  'message',
  ({ id, name, values }: { id: number; name: keyof HistoryCalls; values: unknown[] }) => {
    (calls[name] as (...given: unknown[]) => Promise<unknown>)(...values).then(
      (result) => parentPort?.postMessage({ id, result }),
      (error: unknown) => parentPort?.postMessage({ id, error: describeError(error) }),
    );
  },
);
