/**
 * A standby without room for the latest changes can usually still take over. No round succeeds there, so this asks
 * its node whether it starts containers.
 */
import type { ClusterStore } from '#libs/model';
import { referenceTo, resolveNode, standbys, type Standby } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { isUp } from './volume-groups.js';

interface Dependencies {
  store: Pick<ClusterStore, 'view' | 'propose'>;
  nodes: Pick<NodeVolumes, 'ask'>;
  steadyClock: Clock;
}

const everyMs = 10_000;
const answerMs = 30_000;

export class FullStandbys {
  readonly #deps: Dependencies;
  /** By standby, on the monotonic clock. */
  readonly #dueAtMs = new Map<string, number>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const rows = [...standbys.rows(this.#deps.store.view()).all()].filter(
      ({ copy, isDiscarded, failure }) => copy && !isDiscarded && failure?.isFull,
    );
    for (const id of this.#dueAtMs.keys()) if (!rows.some((row) => row.id === id)) this.#dueAtMs.delete(id);
    await Promise.allSettled(rows.map((row) => this.#checkIfDue(row)));
  }

  async #checkIfDue({ id, node: reference }: Readonly<Standby>): Promise<void> {
    const { store, nodes, steadyClock } = this.#deps;
    const node = reference && resolveNode(store.view(), reference);
    if (!isUp(node) || steadyClock.nowMs() < (this.#dueAtMs.get(id) ?? -Infinity)) return;
    this.#dueAtMs.set(id, Infinity);
    const obstacle = await nodes
      .ask<string | null>({
        node: referenceTo(node),
        method: 'POST',
        path: `/${id}/standby/obstacle`,
        body: { ports: [], paths: [] },
        signal: AbortSignal.timeout(answerMs),
      })
      .finally(() => this.#dueAtMs.set(id, steadyClock.nowMs() + everyMs));
    const row = standbys.rows(store.view()).get(id);
    if (!row?.failure?.isFull) return;
    const { startsNothing = false, ...failure } = row.failure;
    if (startsNothing !== Boolean(obstacle))
      await store.propose([
        standbys.patch(row, { failure: obstacle ? { ...failure, startsNothing: true } : failure }),
      ]);
  }
}
