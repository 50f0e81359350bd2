/** Asks the standbys' nodes whether their copies are still whole, because the next round may be a day away. */
import { copyDamage, type ClusterStore } from '#libs/model';
import { isCopyDamaged, referenceTo, resolveNode, standbys, type Standby } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import type { NodeVolumes } from '../volumes/node-volumes.js';
import { isUp, sourceOf } from './volume-groups.js';

interface Dependencies {
  store: Pick<ClusterStore, 'view' | 'propose'>;
  nodes: Pick<NodeVolumes, 'ask'>;
  clock: Clock;
  steadyClock: Clock;
}

const everyMs = 15_000;
const answerMs = 120_000;
/** A check lists all files, and should take a hundredth of the time at most. */
const restFactor = 100;

export class CopyChecker {
  readonly #deps: Dependencies;
  /** By standby, on the monotonic clock. */
  readonly #due = new Map<string, { atMs: number }>();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Never rejects. */
  async check(): Promise<void> {
    const view = this.#deps.store.view();
    const rows = [...standbys.rows(view).all()].filter(
      ({ copy, node, isDiscarded, failure, volumes }) =>
        copy &&
        node &&
        !isDiscarded &&
        isUp(resolveNode(view, node)) &&
        // After a failure, rounds try again and report more, as long as the home is there.
        (failure === undefined || sourceOf(view, volumes).state === 'down'),
    );
    // So a node that returns is asked at once.
    for (const id of this.#due.keys()) if (!rows.some((row) => row.id === id)) this.#due.delete(id);
    await Promise.allSettled(rows.map((row) => this.#checkIfDue(row)));
  }

  async #checkIfDue(row: Readonly<Standby>): Promise<void> {
    const { store, nodes, clock, steadyClock } = this.#deps;
    const [beganAtMs, due] = [steadyClock.nowMs(), { atMs: Infinity }];
    if (beganAtMs < (this.#due.get(row.id)?.atMs ?? -Infinity)) return;
    this.#due.set(row.id, due);
    const [node, path] = [referenceTo(resolveNode(store.view(), row.node!)!), `/${row.id}/standby/whole`];
    const isWhole = await nodes
      .ask<boolean | null>({ node, method: 'POST', path, signal: AbortSignal.timeout(answerMs) })
      .catch(() => null);
    const nowMs = steadyClock.nowMs();
    due.atMs = nowMs + Math.max(everyMs, isWhole ? restFactor * (nowMs - beganAtMs) : 0);
    const wasWhole = !isCopyDamaged(row);
    if (isWhole === null || isWhole === wasWhole || standbys.rows(store.view()).get(row.id) !== row) return;
    const failure = { atMs: clock.nowMs(), error: copyDamage, code: 'data-damaged' as const };
    await store.propose([standbys.patch(row, { failure: isWhole ? undefined : failure })]);
  }
}
