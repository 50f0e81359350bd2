/**
 * Gets this process killed if its event loop stands still, so that it is restarted. A hanging agent would keep sending
 * connections to tasks that have since been replaced, and a hanging manager would be missing from the quorum for good.
 */
import { spawn } from 'node:child_process';
import type { Socket } from 'node:net';

/** Leaves time for a restart within the minute for which the leader keeps the old tasks. */
const limitSecondsDefault = 45;
const beatsPerLimit = 15;

export function startWatchdog(launcherPath: string, failed: (error: unknown, what: string) => void): void {
  const given = process.env['ENXAME_WATCHDOG_SECONDS'] ?? '';
  const seconds = /^\d{1,6}$/.test(given) ? Number(given) : limitSecondsDefault;
  if (seconds === 0) return;
  const child = spawn(launcherPath, ['--watchdog', String(process.pid), String(seconds)], {
    cwd: '/',
    env: {},
    stdio: ['pipe', 'ignore', 'inherit'],
  });
  const timer = setInterval(() => child.stdin.write('.'), (seconds * 1_000) / beatsPerLimit).unref();
  const lost = (error: unknown): void => failed(error, 'the watchdog has failed');
  child
    .on('error', lost)
    .once('close', () => clearInterval(timer))
    .unref();
  (child.stdin as Socket).on('error', lost).unref();
}
