/** On the leader: completes a root CA rotation once every certificate in the cluster is issued by the new root. */
import type { Log } from '#libs/log';
import type { Change, ClusterStore } from '#libs/model';
import { makeJoinToken } from '#libs/pki';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { Random } from '../random.js';
import { isRotationComplete } from './plan-rotation.js';

export interface RotationReconcilerDependencies {
  store: ClusterStore;
  random: Pick<Random, 'bytes'>;
  clock: Clock;
  log: Log;
}

const retryMs = { first: 1_000, max: 1_000 };
const tokenBytes = 16;

export class RotationReconciler extends LeaderLoop {
  readonly #options: RotationReconcilerDependencies;

  constructor(options: RotationReconcilerDependencies) {
    super({
      ...options,
      name: 'root certificate',
      failure: 'cannot finish the root CA rotation; retrying',
      retryMs,
      runsAfter: ({ table }) =>
        table === 'clusters' ||
        (table === 'nodes' && options.store.view().cluster?.rootRotation !== undefined),
      mayOutlastTerm: true,
    });
    this.#options = options;
  }

  protected async run(): Promise<void> {
    const { store, log } = this.#options;
    const change = this.#end();
    if (change === undefined) return;
    await store.propose([change]);
    log('info', 'root CA rotation complete; the old root certificate is no longer trusted');
  }

  /**
   * Returns the change that completes the rotation. It also replaces the join tokens, because the old ones identify the
   * cluster by its old root.
   */
  #end(): Change | undefined {
    const { store, random } = this.#options;
    const { cluster, nodes } = store.view();
    if (cluster?.rootRotation === undefined || !isRotationComplete({ cluster, nodes: nodes.all() }))
      return undefined;
    const { rootRotation } = cluster;
    const newToken = (): string => makeJoinToken(rootRotation.certificatePem, random.bytes(tokenBytes));
    const fields = {
      rootCa: rootRotation,
      rootRotation: undefined,
      joinTokens: { worker: newToken(), manager: newToken() },
    };
    return {
      op: 'patch',
      table: 'clusters',
      id: cluster.id,
      fields,
      ifVersion: cluster.version,
    } as unknown as Change;
  }
}
