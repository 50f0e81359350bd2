/** Docker's `UpdateStatus`, derived from the latest rollout. The words are SwarmKit's (`orchestrator/update/updater.go`). */
import { type Rollout, type Service, type TaskId, type UpdateStatus } from '#libs/model';

export function dockerStatusOf(rollout: Readonly<Rollout>): UpdateStatus | undefined {
  const { kind, stage, reason, message, replacingSinceMs: startedAtMs = 0, endedAtMs } = rollout;
  const [noun, prefix] =
    kind === 'rollback' ? (['rollback', 'rollback_'] as const) : (['update', ''] as const);
  const cause = rollout.repeatsCause && rollout.cause;
  switch (stage) {
    case 'watching':
      return undefined;
    case 'replacing':
      return {
        state: kind === 'rollback' ? 'rollback_started' : 'updating',
        startedAtMs,
        message: message ?? 'update in progress',
        ...(cause && { reason: cause }),
      };
    case 'paused':
      return { state: `${prefix}paused`, startedAtMs, message: `${noun} paused due to ${reason}` };
    case 'replaced':
      return {
        state: `${prefix}completed`,
        startedAtMs,
        completedAtMs: endedAtMs,
        message: `${noun} completed${cause ? `. Cause: ${cause}` : ''}`,
      };
  }
}

export function taskFailure(id: TaskId): string {
  return `failure or early termination of task ${id}`;
}

/** True while an update or a rollback replaces tasks. */
export function isRolloutActive({ updateStatus }: Readonly<Service>): boolean {
  return updateStatus?.state === 'updating' || updateStatus?.state === 'rollback_started';
}

/** True while a rollout waits for a closed port. A service that fell asleep then would escape the verdict. */
export function awaitsPorts({ rollouts }: Readonly<Service>): boolean {
  const { state, awaitedPort } = rollouts?.at(-1) ?? {};
  return state === 'running' && awaitedPort !== undefined;
}

/** True while a canary or blue-green rollout tests the new version and keeps all old tasks. */
export function isOnTrial({ rollout }: Readonly<Service>): boolean {
  return rollout !== undefined && rollout.phase !== 'replacing';
}
