/** Finds out what the credentials of a target may do, by trying it. */
import { EnxameError } from '#libs/model';
import { Readable } from 'node:stream';
import type { Repository } from './repository.js';
import { resticFailureOf } from './restic-error.js';
import type { TargetAccess } from './tables.js';

const probeTag = 'probe';

/** Undefined if another operation has locked the repository. Throws if the key is wrong, or if backups could not work. */
export async function probeAccess(repository: Repository): Promise<TargetAccess | undefined> {
  // Reuse the test snapshot of an earlier probe, which is still there if the target forbids deleting.
  let probes = (await repository.snapshots([probeTag])).map(({ id }) => id);
  let warnings = '';
  try {
    // This command writes a lock and deletes it.
    await repository.run(['cat', 'config'], { onWarnings: (text) => (warnings = text) });
  } catch (error) {
    if (resticFailureOf(error) === 'locked') return undefined;
    if (resticFailureOf(error) !== 'denied') throw error;
    if (!/Remove\(/.test((error as Error).message)) return 'read-only';
    warnings = 'error while unlocking';
  }
  if (warnings.includes('error while unlocking'))
    throw new EnxameError(
      'failed-precondition',
      `the credentials may not delete restic's locks in ${repository.location}/locks, so every backup would block the next. Allow deleting in all directories named "locks". Deleting anything else may stay forbidden`,
    );
  try {
    if (probes.length === 0) {
      const stdin = Readable.from(['Enxame tests whether it may delete this.\n']);
      probes = [(await repository.backup({ stdin, filename: probeTag, tags: [probeTag] })).id];
    }
    await repository.forget(probes);
    return 'full';
  } catch (error) {
    if (resticFailureOf(error) === 'locked') return undefined;
    if (
      resticFailureOf(error) === 'not-removed' ||
      (resticFailureOf(error) === 'denied' && probes.length > 0)
    )
      return 'append-only';
    throw error;
  }
}
