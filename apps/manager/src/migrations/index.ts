/**
 * Converts the rows of earlier formats, so that no other code needs to know them. Each migration finds its own rows, and
 * returns no changes once they are converted. The previous release reads the results too.
 */
import { errorCodeOf, type Change, type ClusterStore, type ClusterView } from '#libs/model';
import { addDeploymentFacts } from './deployment-facts.js';
import { addRolloutRecords } from './rollout-records.js';
import { addServiceOwners } from './service-owners.js';
import { addStoredKinds } from './stored-kinds.js';

const migrations: readonly ((view: ClusterView) => Change[])[] = [
  addRolloutRecords,
  addServiceOwners,
  addDeploymentFacts,
  addStoredKinds,
];

/** A service's row can be large, and a transaction has a size limit. */
const changesPerTransactionMax = 16;

/** Resolves once no old row is left. Several managers may run it at once. */
export async function migrate(store: Pick<ClusterStore, 'view' | 'propose'>): Promise<void> {
  for (const migration of migrations) while (!(await write(store, migration(store.view()))));
}

/** Returns false if a row has changed meanwhile. */
async function write(store: Pick<ClusterStore, 'propose'>, changes: readonly Change[]): Promise<boolean> {
  try {
    for (let at = 0; at < changes.length; at += changesPerTransactionMax)
      await store.propose(changes.slice(at, at + changesPerTransactionMax));
    return true;
  } catch (error) {
    if (errorCodeOf(error) === 'version-mismatch' || errorCodeOf(error) === 'not-found') return false;
    throw error;
  }
}
