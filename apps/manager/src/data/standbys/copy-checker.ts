/** Asks the standbys' nodes between rounds whether their copies could take over, because the next round may be a day away. */
import { damagedCopy, type ClusterStore } from '#libs/model';
import {
  patchFaults,
  referenceTo,
  resolveNode,
  standbyFaultsOf,
  standbys,
  type Standby,
  type StandbyFaults,
} from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { isUp } from './volume-sources.js';
import { standbySteps } from './standby-steps.js';

interface Dependencies {
  store: Pick<ClusterStore, 'view' | 'propose'>;
  nodes: Pick<NodeVolumes, 'ask'>;
  clock: Clock;
  steadyClock: Clock;
}

const everyMs = 30_000;
const answerMs = 120_000;
/** A check lists all files, so the pause before the next one is this many times its duration. */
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
      ({ copy, node, isDiscarded }) => copy && node && !isDiscarded && isUp(resolveNode(view, node)),
    );
    // Forget the due times of absent nodes, so that a node is asked as soon as it returns.
    for (const id of this.#due.keys()) if (!rows.some((row) => row.id === id)) this.#due.delete(id);
    await Promise.allSettled(rows.map((row) => this.#checkIfDue(row)));
  }

  async #checkIfDue(row: Readonly<Standby>): Promise<void> {
    const { store, nodes, clock, steadyClock } = this.#deps;
    const [beganAtMs, due] = [steadyClock.nowMs(), { atMs: Infinity }];
    if (beganAtMs < (this.#due.get(row.id)?.atMs ?? -Infinity)) return;
    this.#due.set(row.id, due);
    const node = referenceTo(resolveNode(store.view(), row.node!)!);
    const ask = <T>(step: string, body?: object): Promise<T | undefined> => {
      const steps = standbySteps(nodes, row.id, { isRoutine: true, signal: AbortSignal.timeout(answerMs) });
      return steps<T>(node, step, body).catch(() => undefined);
    };
    const isWhole = await ask<boolean | null>('whole');
    // With a disk fault, no round checks the node, so ask here whether it could still start a container.
    const obstacle =
      standbyFaultsOf(row).disk && (await ask<string | null>('obstacle', { ports: [], paths: [] }));
    const nowMs = steadyClock.nowMs();
    due.atMs =
      nowMs + Math.max(everyMs, isWhole && obstacle === undefined ? restFactor * (nowMs - beganAtMs) : 0);
    const now = standbys.rows(store.view()).get(row.id);
    if (now === undefined || now.isDiscarded) return;
    const [{ damage, disk }, changed]: [StandbyFaults, StandbyFaults] = [standbyFaultsOf(now), {}];
    if (isWhole === (damage !== undefined))
      changed.damage = isWhole ? undefined : { atMs: clock.nowMs(), error: damagedCopy().message };
    if (disk && obstacle !== undefined && Boolean(obstacle) !== Boolean(disk.startsNothing))
      changed.disk = { ...disk, startsNothing: Boolean(obstacle) };
    if (Object.keys(changed).length > 0) await store.propose([patchFaults(now, changed)]);
  }
}
