/** Classifies the failure that ended a task. */
import {
  failureKindOf,
  isBadCommand,
  withFailureKind,
  type FailureKind,
  type TaskFailure,
} from '#libs/model';
import type { ContainerExit } from '#libs/runtime';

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

export function failureOfExit(exit: ContainerExit | undefined): TaskFailure | undefined {
  if (exit === undefined) return undefined;
  const { exitCode, lostBy, error, oomKilled } = exit;
  if (lostBy)
    return { kind: lostBy === 'machine restarted' ? 'machine-restart' : 'container-lost', exitCode };
  // An earlier version recorded the cause of an exit only in the error text, so such an exit is not classified.
  return error ? undefined : { kind: oomKilled ? 'out-of-memory' : 'exit', exitCode };
}
