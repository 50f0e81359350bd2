/** Limits the workers that reloads leave behind: a single open connection keeps a whole worker alive. */
import { totalmem } from 'node:os';
import { residentBytes, type Haproxy } from './haproxy.js';
import { readRequests } from './requests-in-flight.js';

const limitsDefault = { countMax: 64, bytesMax: Math.max(256 * 2 ** 20, totalmem() / 10) };

export interface OldWorker {
  pid: number;
  bytes: number;
  hasRequests: boolean;
}

/**
 * Chooses the workers to end. `workers` must be oldest first. Those with only idle connections are ended first. The
 * newest is always kept, because it has the most recent requests. Pure.
 */
export function workersToEnd(workers: readonly OldWorker[], limits = limitsDefault): OldWorker[] {
  const candidates = workers.slice(0, -1).sort((a, b) => Number(a.hasRequests) - Number(b.hasRequests));
  let bytes = workers.reduce((sum, worker) => sum + worker.bytes, 0);
  const ended: OldWorker[] = [];
  for (const worker of candidates) {
    if (workers.length - ended.length <= limits.countMax && bytes <= limits.bytesMax) break;
    ended.push(worker);
    bytes -= worker.bytes;
  }
  return ended;
}

/** Returns the workers that it ended. */
export async function limitOldWorkers(haproxy: Haproxy): Promise<OldWorker[]> {
  const { old } = await haproxy.workers();
  const workers = old.map((pid) => ({ pid, bytes: residentBytes(pid), hasRequests: false }));
  if (workersToEnd(workers).length === 0) return [];
  const busy = new Set((await readRequests(haproxy)).map(({ worker }) => worker));
  const ended = workersToEnd(workers.map((worker) => ({ ...worker, hasRequests: busy.has(worker.pid) })));
  for (const { pid } of ended) haproxy.endWorker(pid);
  return ended;
}
