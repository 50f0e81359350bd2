/**
 * Loaded into the manager with `--import`. On each SIGUSR2, writes the event loop's delay since the previous signal to
 * a file.
 */
import { writeFileSync } from 'node:fs';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { isMainThread } from 'node:worker_threads';

const resolutionMs = 10;
const file = new URL(import.meta.url).searchParams.get('file');

if (file !== null && isMainThread && process.argv[1]?.endsWith('manager.js')) {
  const delays = monitorEventLoopDelay({ resolution: resolutionMs });
  delays.enable();
  process.on('SIGUSR2', () => {
    const lateMs = [50, 99, 100].map((share) =>
      Math.max(0, Math.round(delays.percentile(share) / 1e6 - resolutionMs)),
    );
    writeFileSync(file, JSON.stringify(lateMs));
    delays.reset();
  });
}
