/** Why a task failed, as a fact that code can branch on. A task's error text is for people. */
import type { TaskState } from './task-state.js';

/** Kinds are stored: never rename one. */
export const failureKinds = [
  // The task's program ran.
  'exit',
  'out-of-memory',
  'unhealthy',
  'machine-restart',
  'container-lost',
  // The task could not start.
  'image',
  'port',
  'volume',
  'command',
  'start',
] as const;

export type FailureKind = (typeof failureKinds)[number];

/** The error of a container that was running when its machine lost power or crashed. */
export const machineRestarted = 'the container stopped because the machine restarted';
export const shimKilled = 'the container stopped because its shim process was killed';
export const containerGone = 'the container no longer exists';
/** Followed by a volume's name. The leader recognizes this text in stored tasks: never change it. */
export const leaseEnded = 'killed, because the node could not renew its lease on volume';

/** The status message of a failed task whose program never ran. Docker and agents of every version send it: never change it. */
export const failedAtStart = 'starting';

export interface TaskFailure {
  kind: FailureKind;
  /** Absent if the program never ran, or if its exit was not observed. */
  exitCode?: number;
}

/** Docker's text for a container that ended. */
const exitPrefix = /^task: non-zero exit \((-?\d+)\)(?:: |$)/;

/** Undefined unless the task failed or was rejected. */
export function failureOf({
  state,
  error = '',
  failure,
}: {
  state: TaskState;
  error?: string;
  failure?: TaskFailure;
}): TaskFailure | undefined {
  if (state !== 'failed' && state !== 'rejected') return undefined;
  return failure ?? failureInText(state, error);
}

/** Marks an error with the kind of failure that it means for a task. Its class, code and message stay as they are. */
export function withFailureKind(failureKind: FailureKind, error: unknown): unknown {
  return error instanceof Error ? Object.assign(error, { failureKind }) : error;
}

export function failureKindOf(error: unknown): FailureKind | undefined {
  return error instanceof Error ? (error as { failureKind?: FailureKind }).failureKind : undefined;
}

/** True if a task's error has Docker's words for a bind mount, a device or a volume's directory that the node lacks. */
export const lacksHostPath = (error: string): boolean =>
  /bind source path does not exist|(custom device|failed to mount local volume).*: no such file or directory/.test(
    error,
  );

/** What a task's error says besides the exit code. */
export function withoutExitCode(error: string): string {
  return error.replace(exitPrefix, '');
}

/** As in shells: 126 means that the command cannot be run, and 127 that it was not found. */
export function isBadCommand(exitCode: number | undefined): boolean {
  return exitCode === 126 || exitCode === 127;
}

/**
 * Derives the failure from the error text. A task that failed in formats 1 to 3 has only a text. So does one whose
 * start step has no kind of its own, such as the launcher's.
 */
function failureInText(state: TaskState, error: string): TaskFailure {
  const code = exitPrefix.exec(error)?.[1];
  const exit = code === undefined ? {} : { exitCode: Number(code) };
  if (error.endsWith(machineRestarted)) return { kind: 'machine-restart', ...exit };
  if (error.endsWith(shimKilled) || error.endsWith(containerGone)) return { kind: 'container-lost', ...exit };
  if (code !== undefined) {
    if (error.endsWith('dockerexec: unhealthy container')) return { kind: 'unhealthy', ...exit };
    return { kind: error.includes('out of memory') ? 'out-of-memory' : 'exit', ...exit };
  }
  if (/failed to bind host port|address already in use|port is already allocated/i.test(error))
    return { kind: 'port' };
  if (/\b(mount|volume)\b/i.test(error)) return { kind: 'volume' };
  if (
    state === 'rejected' &&
    /\b(image|pull|manifest|registry|repository|resolve reference)\b|\/v2\//i.test(error)
  )
    return { kind: 'image' };
  return { kind: /\bexec\b|executable/.test(error) ? 'command' : 'start' };
}
