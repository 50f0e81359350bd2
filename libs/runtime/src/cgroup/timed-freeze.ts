/**
 * Keeps cgroups frozen during some work. A separate process (`native/src/freeze.h`) enforces the deadline, even if the
 * agent dies.
 */
import { EnxameError, formatDuration } from '#libs/model';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { FreezerFiles } from './freezer.js';

const exitTimedOut = 3;

/** Resolves only if the cgroups stayed frozen throughout `work`. The signal passed to `work` aborts when they thaw. */
export async function timedFreeze<T>(
  options: { launcherPath: string; cgroups: readonly FreezerFiles[]; maxPauseMs: number },
  work: (thawed: AbortSignal) => Promise<T>,
): Promise<{ result: T; pauseMs: number }> {
  const { launcherPath, cgroups, maxPauseMs } = options;
  const thawed = new AbortController();
  if (cgroups[0] === undefined) return { result: await work(thawed.signal), pauseMs: 0 };
  const { words, frozenLine } = cgroups[0];
  const files = cgroups.flatMap(({ control, state }) => [control, state]);
  const argv = ['--freeze', String(Math.ceil(maxPauseMs)), ...words, frozenLine, ...files];
  const child = spawn(launcherPath, argv, { detached: true, env: {} });
  let [output, errors] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (errors += text));
  const ended = once(child, 'close')
    .then(([code, signal]) => {
      if (code === exitTimedOut)
        throw new EnxameError(
          'deadline-exceeded',
          `the pause reached its limit of ${formatDuration(maxPauseMs)}`,
        );
      const reason = errors.trim() || `the process that pauses them exited with ${signal ?? code}`;
      if (code !== 0) throw new EnxameError('internal', `cannot pause the containers: ${reason}`);
    })
    .finally(() => thawed.abort());
  let result: T;
  try {
    await Promise.race([once(child.stdout, 'data'), ended]);
    // Stop waiting for the work at the deadline. If it hangs on a disk, it must not hold up the containers' starts and
    // stops.
    const working = work(thawed.signal);
    result = await Promise.race([working, ended.then(() => working)]);
  } finally {
    child.stdin.destroy();
    // Wait for the helper: only its exit code shows whether the freeze lasted until the work had finished. If it did
    // not, this throws instead of returning the work's result.
    await ended;
  }
  return { result, pauseMs: Number(output.split('\n')[1]) / 1000 };
}
