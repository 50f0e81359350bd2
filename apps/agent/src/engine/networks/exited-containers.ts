/**
 * Handles the gap between the exit of a container's first process and the runtime's notice of it. During that gap, the
 * container no longer uses its networks.
 */
import type { ContainerConfig, ContainerRuntime } from '#libs/runtime';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const newsMsMax = 2_000;

/** Omits the containers whose process has exited, if the runtime notices the exit within `newsMsMax`. */
export async function withoutEnded<User extends { config: ContainerConfig }>(
  runtime: Pick<ContainerRuntime, 'get' | 'wait'>,
  users: readonly User[],
): Promise<User[]> {
  const ended = users.filter(({ config }) => {
    const state = runtime.get(config.id);
    return state?.phase === 'running' && hasEnded(state.pid);
  });
  if (ended.length === 0) return [...users];
  const known = Promise.allSettled(ended.map(({ config }) => runtime.wait(config.id)));
  await Promise.race([known, sleep(newsMsMax, undefined, { ref: false })]);
  return users.filter((user) => !ended.includes(user) || runtime.get(user.config.id)?.phase === 'running');
}

/** Runs a change in a process's network namespace. A failure is ignored if the process has exited. */
export async function unlessEnded(pid: number, change: () => Promise<void>): Promise<void> {
  try {
    await change();
  } catch (error) {
    if (!hasEnded(pid)) throw error;
  }
}

function hasEnded(pid: number): boolean {
  try {
    // The state follows the name, which may hold anything: `1234 (na) me) Z ...`.
    return /\) [ZX] [^)]*$/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return true;
  }
}
