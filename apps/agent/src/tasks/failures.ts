/** Classifies the failure that ended a task. */
import {
  failureKindOf,
  isBadCommand,
  leaseEnded,
  withFailureKind,
  type FailureKind,
  type RevisionItem,
  type TaskFailure,
  type TaskItem,
} from '#libs/model';
import type { ContainerExit, ContainerState } from '#libs/runtime';

/** Awaits one step of a task's start. If the step fails, `failureOfStart` reports this kind. */
export async function failingAs(kind: FailureKind, step: Promise<unknown>): Promise<void> {
  try {
    await step;
  } catch (error) {
    throw withFailureKind(kind, error);
  }
}

export function failureOfStart(error: unknown, exit?: ContainerExit): TaskFailure | undefined {
  const kind = failureKindOf(error);
  if (kind !== undefined) return { kind };
  return isBadCommand(exit?.exitCode) ? { kind: 'command' } : undefined;
}

/** Undefined if the program has completed. `leasedVolume` is the one whose lease ended, if that killed the container. */
export function errorOfExit(
  { exit, wasStopped }: Pick<ContainerState, 'exit' | 'wasStopped'>,
  { isOneOff }: Pick<TaskItem, 'isOneOff'>,
  leasedVolume?: string,
): string | undefined {
  const cut = isOneOff && wasStopped ? 'stopped before it had finished' : undefined;
  if (exit?.exitCode === 0 && !exit.error && !cut) return undefined;
  const code = `task: non-zero exit (${exit?.exitCode ?? -1})`;
  const killed = exit?.oomKilled
    ? 'killed by the kernel: out of memory'
    : leasedVolume && `${leaseEnded} ${leasedVolume}`;
  const why = exit?.error ?? killed ?? cut;
  return why ? `${code}: ${why}` : code;
}

/**
 * Returns true if a program that exited with code 0 had not finished: it was told to stop, or the machine went down
 * before the agent saw the exit. This matters only without a restart policy, where `enxame.restart` may treat code 0 as
 * done.
 */
export function wasInterrupted(
  { exit, wasStopped }: Pick<ContainerState, 'exit' | 'wasStopped'>,
  revision: Pick<RevisionItem, 'taskTemplate'> | undefined,
  bootedAtMs: number,
): boolean {
  return (
    revision?.taskTemplate.RestartPolicy === undefined &&
    (wasStopped === true || exit!.finishedAtMs < bootedAtMs)
  );
}

export function failureOfExit(exit: ContainerExit | undefined): TaskFailure | undefined {
  if (exit === undefined) return undefined;
  const { exitCode, lostBy, error, oomKilled } = exit;
  if (lostBy)
    return { kind: lostBy === 'machine restarted' ? 'machine-restart' : 'container-lost', exitCode };
  // Leave an exit with an error text unclassified, because a stored exit may have its cause only there.
  return error ? undefined : { kind: oomKilled ? 'out-of-memory' : 'exit', exitCode };
}
