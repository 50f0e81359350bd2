/**
 * Checks the `version` parameter of Docker's update requests. An update is accepted if the spec has not changed since
 * that version. The cluster's own writes in the meantime (ports, addresses, states) do not cause a conflict.
 */
import { EnxameError, isEnxameError, type Change, type ClusterStore, type ObjectMeta } from '#libs/model';

const attemptsMax = 10;

/** Throws if the spec has changed since this version, or if the version is newer than the object. */
export function requireSpecOf(object: Readonly<ObjectMeta>, version: number): void {
  if (version < (object.specVersion ?? object.version) || version > object.version) throw outOfSequence();
}

/**
 * Retries on a version conflict, and if an object that the plan changes, such as an old task, was deleted meanwhile.
 * `plan` must reread the store on every attempt, and guard its changes with the versions that it read.
 */
export async function proposeInSequence(
  store: ClusterStore,
  plan: () => Change[] | Promise<Change[]>,
): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const changes = await plan();
    try {
      await store.propose(changes);
      return;
    } catch (error) {
      if (!isEnxameError(error) || !['version-mismatch', 'not-found'].includes(error.code)) throw error;
      if (attempt === attemptsMax) throw error.code === 'not-found' ? error : outOfSequence(error);
    }
  }
}

export function outOfSequence(cause?: unknown): EnxameError {
  return new EnxameError('version-mismatch', 'rpc error: code = Unknown desc = update out of sequence', {
    cause,
  });
}
