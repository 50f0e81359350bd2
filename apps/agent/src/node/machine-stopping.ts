/**
 * Distinguishes a restart of the service from a shutdown or reboot of the machine, because systemd stops the daemon in
 * both cases.
 */
import type { MachineStop } from '#libs/model';
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';

const answerMsMax = 10_000;

/**
 * Undefined if only the service is stopping. Also undefined if systemd does not answer, because a restart must never
 * stop containers by mistake.
 */
export function readMachineStop(): Promise<MachineStop | undefined> {
  // See sd_booted(3).
  if (!existsSync('/run/systemd/system')) return Promise.resolve(undefined);
  return new Promise((resolve) => {
    const args = ['list-jobs', '--no-legend', '--full'];
    execFile('systemctl', args, { timeout: answerMsMax }, (_error, stdout) => resolve(machineStopOf(stdout)));
  });
}

/** `jobs`: the output of `systemctl list-jobs`, with the columns JOB, UNIT, TYPE and STATE. */
export function machineStopOf(jobs: string): MachineStop | undefined {
  const starts = (target: string): boolean => new RegExp(`\\s(${target})\\.target\\s+start\\s`).test(jobs);
  if (starts('reboot|soft-reboot|kexec')) return 'reboot';
  return starts('shutdown') ? 'poweroff' : undefined;
}
