/** Loaded into the manager by `--import`. At each SIGUSR2 it writes how late the event loop has been since the last one. */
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
