/** Measures the size of a cluster's state on disk and in memory, and the cost of writing and reading its snapshot. */
import { decodeSnapshot, encodeSnapshot, type StoreState } from '#libs/store';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

export interface Stored {
  snapshotMegabytes: number;
  /** `writingMs` and `readingMs` are CPU time. */
  writingMs: number;
  readingMs: number;
  heapMegabytes: number;
}

export function measureStored(state: StoreState): Stored {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const parts: Uint8Array[] = [];
  const writingMs = processorMs(() => parts.push(...encodeSnapshot(state)));
  collect();
  const heapBefore = process.memoryUsage().heapUsed;
  let again: StoreState | undefined;
  const readingMs = processorMs(() => (again = decodeSnapshot(parts)));
  collect();
  const heapMegabytes = (process.memoryUsage().heapUsed - heapBefore) / 1e6;
  if (again?.index !== state.index) throw new Error('the snapshot has another index');
  const bytes = parts.reduce((sum, { length }) => sum + length, 0);
  return { snapshotMegabytes: bytes / 1e6, writingMs, readingMs, heapMegabytes };
}

function processorMs(work: () => unknown): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}
