/**
 * Opens the volumes of a handover that has failed to their other users again. It goes by the stored outcome, because a
 * job that was cut short cannot tell whether the volumes have moved. A new leader asks again, which does no harm.
 */
import { errorCodeOf, type ClusterView } from '#libs/model';
import { promotions, type Promotion } from '#libs/orchestrator';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { overlap } from './volume-sets.js';
import { isUp, sourceOf } from './volume-sources.js';
import { standbySteps } from './standby-steps.js';

const answerMs = 5_000;

export class SealLifter {
  readonly #nodes: Pick<NodeVolumes, 'ask'>;
  readonly #asked = new WeakSet<Readonly<Promotion>>();

  constructor(nodes: Pick<NodeVolumes, 'ask'>) {
    this.#nodes = nodes;
  }

  /** Never rejects. The next call asks a silent home again. */
  async lift(view: ClusterView): Promise<void> {
    const all = [...promotions.rows(view).all()];
    const due = all.filter(
      (row) =>
        row.state === 'failed' &&
        !this.#asked.has(row) &&
        isUp(view.nodes.get(row.from.id)) &&
        sourceOf(view, row.volumes).home?.id === row.from.id &&
        !all.some((other) => other.state === 'running' && overlap(other, row)),
    );
    await Promise.all(
      due.map(async (row) => {
        const { id, from: node, volumes } = row;
        const signal = AbortSignal.timeout(answerMs);
        this.#asked.add(row);
        try {
          await standbySteps(this.#nodes, id, { signal })(node, 'unseal', { volumes });
        } catch (error) {
          if (signal.aborted || errorCodeOf(error) === 'unavailable') this.#asked.delete(row);
        }
      }),
    );
  }
}
