/**
 * Carries out moves on the leader. While a move's row is active, the orchestrator keeps the volume's tasks stopped. Only the last
 * transaction changes where the data is, so a failure at any step lets the tasks start again on the untouched source. A new leader
 * starts an unfinished move over.
 */
import type { Log } from '#libs/log';
import { describeError, EnxameError, isTerminal, type ClusterStore } from '#libs/model';
import { isActiveMove, isHeldBy, volumeMoves, type VolumeMove } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { proposeInSequence } from '../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken } from '../api/edge/providers.js';
import type { Clock } from '../clock.js';
import { LeaderLoop } from '../leader-loop.js';
import { isTold } from '../sessions/assignment-items.js';
import { checkNodes, checkVolumes, relocate } from './move-rules.js';
import { NodeVolumes } from './node-volumes.js';

const pollMs = 100;
const progressMs = 1_000;
const retryMs = 1_000;

@Injectable()
export class VolumeMover extends LeaderLoop {
  /** By volume. */
  readonly #running = new Map<string, AbortController>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(logToken) private readonly log: Log,
    @Inject(clockToken) clock: Clock,
  ) {
    super({
      store,
      clock,
      log,
      name: 'volume moves',
      failure: 'cannot start a volume move',
      runsAfter: ({ table }) => table === volumeMoves.name,
    });
  }

  protected override begin(): (() => void)[] {
    const abortAll = (): void => {
      for (const controller of this.#running.values()) controller.abort();
      this.#running.clear();
    };
    return [this.store.watch(() => this.#abortEnded()), abortAll];
  }

  /** Cannot wait for the next run, because a cancelled move must not write again. */
  #abortEnded(): void {
    const moves = volumeMoves.rows(this.store.view());
    for (const [volume, controller] of this.#running) {
      if (isActiveMove(moves.get(volume))) continue;
      controller.abort();
      this.#running.delete(volume);
    }
  }

  protected async run(): Promise<void> {
    for (const move of volumeMoves.rows(this.store.view()).all()) {
      if (!isActiveMove(move) || this.#running.has(move.id)) continue;
      const controller = new AbortController();
      this.#running.set(move.id, controller);
      void this.#carryOut(move, controller.signal);
    }
  }

  async #carryOut(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const fields = { volume: move.id, from: move.from.hostname, to: move.to.hostname };
    try {
      await this.#move(move, signal);
      this.log('info', 'volume moved', fields);
    } catch (error) {
      if (!signal.aborted) this.log('warn', 'cannot move a volume', { ...fields, error });
      // The tasks stay stopped until the failure is stored.
      while (!signal.aborted) {
        await this.#update(move, { state: 'failed', error: describeError(error) }, signal).catch(() =>
          sleep(retryMs),
        );
      }
      // If the node cannot be reached, it removes the copy at its next start or with the next move.
      if (this.reconciler.isOn && !this.#running.has(move.id))
        await this.nodes.discardCopy(move.to, move.id, new AbortController().signal).catch(() => undefined);
    }
  }

  async #move(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    const { id: volume, from, to, moveId } = move;
    await this.#untilStopped(move, signal);
    const [source, target] = await Promise.all([
      this.nodes.facts(from, volume, signal),
      this.nodes.facts(to, volume, signal),
    ]);
    const { labels, diskBytes } = checkVolumes(this.store.view(), move, { source, target });
    await this.#update(move, { state: 'copying', copiedBytes: 0, totalBytes: diskBytes }, signal);
    const digest = await this.#copy(move, signal);
    await this.#update(move, { state: 'verifying' }, signal);
    if (digest !== (await this.nodes.digest(from, volume, signal)))
      throw new EnxameError('data-damaged', `the copy on node ${to.hostname} differs from the source`);
    const replacedVolume =
      (await this.nodes.commit(to, volume, { moveId, digest, labels }, signal)) ?? undefined;
    await this.#update(move, { state: 'done', replacedVolume }, signal);
  }

  async #untilStopped(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<void> {
    for (;;) {
      const view = this.store.view();
      checkNodes(view, move);
      const isBusy = [move.from, move.to]
        .flatMap(({ id }) => view.tasksOfNode(id))
        .some((task) => isTold(task) && !isTerminal(task.status.state) && isHeldBy(view, task, move));
      if (!isBusy) return;
      await sleep(pollMs, undefined, { signal });
    }
  }

  async #copy(move: Readonly<VolumeMove>, signal: AbortSignal): Promise<string> {
    let reportedAtMs = performance.now();
    let reporting: Promise<void> = Promise.resolve();
    const progress = (copiedBytes: number, isComplete: boolean): void => {
      if (!isComplete && performance.now() - reportedAtMs < progressMs) return;
      reportedAtMs = performance.now();
      const fields = { copiedBytes, state: isComplete ? 'verifying' : 'copying' } as const;
      // Progress is not worth failing the move for.
      reporting = reporting.then(() => this.#update(move, fields, signal)).catch(() => undefined);
    };
    try {
      return await this.nodes.copy({ volume: move.id, from: move.from, to: move.to, progress, signal });
    } finally {
      await reporting;
    }
  }

  /** Writes nothing once the move has been cancelled. */
  #update(move: Readonly<VolumeMove>, fields: Partial<VolumeMove>, signal: AbortSignal): Promise<void> {
    return proposeInSequence(this.store, () => {
      signal.throwIfAborted();
      const view = this.store.view();
      const patch = volumeMoves.patch(volumeMoves.rows(view).get(move.id)!, fields);
      return fields.state === 'done' ? [patch, ...relocate(view, move)] : [patch];
    });
  }
}
