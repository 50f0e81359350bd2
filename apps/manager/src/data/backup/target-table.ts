/** The cluster's backup target, with its credentials and the recovery key. */
import { EnxameError, type ClusterView } from '#libs/model';
import {
  clusterRepository,
  isDirectory,
  passwordOf,
  type RepositoryAccess,
  type StoredTarget,
  backupTargets,
  targetId,
  whyReadOnly,
} from '#libs/restic';

export function targetOf(view: ClusterView): Readonly<StoredTarget> | undefined {
  return backupTargets.rows(view).get(targetId);
}

export function requireTarget(view: ClusterView): Readonly<StoredTarget> {
  const target = targetOf(view);
  if (target !== undefined) return target;
  throw new EnxameError(
    'failed-precondition',
    'this cluster has no backup target. Set one with: enxame backup target set TARGET',
  );
}

export function requireWritable(view: ClusterView): void {
  const reason = whyReadOnly(view);
  if (reason !== undefined) throw new EnxameError('failed-precondition', reason);
}

/**
 * Returns the credentials that a node needs for one repository, such as `volumes/NAME`. The password decrypts no other
 * repository.
 */
export function repositoryAccess(view: ClusterView, name: string): RepositoryAccess {
  const { address, variables, ssh, recoveryKey } = requireTarget(view);
  return {
    target: { address, variables, ...(ssh && { ssh }) },
    name,
    password: passwordOf(recoveryKey, name),
    ...(isDirectory({ address }) && { marker: `${address}/${clusterRepository}/config` }),
  };
}
