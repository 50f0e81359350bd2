/** Starts the transfers of volume moves on the leader. A new leader begins an unfinished move again. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { isActiveMove, operationOn, volumeMoves, type VolumeMove } from '#libs/orchestrator';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { NodeVolumes } from './node-volumes.js';

import { Move } from '../transfers/move.js';

const retryMs = 1_000;

@Injectable()
export class VolumeMover extends LeaderLoop {
  /** By volume. Volumes that move together have the same entry. */
  readonly #running = new Map<string, { volumes: string[]; controller: AbortController }>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(logToken) private readonly log: Log,
    @Inject(clockToken) private readonly clock: Clock,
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
    // Ended moves are aborted at once instead of in the next run, because a cancelled move must not write again.
    const hasEnded = (name: string): boolean => !isActiveMove(volumeMoves.rows(this.store.view()).get(name));
    return [this.store.watch(() => this.#abort(hasEnded)), () => this.#abort(() => true)];
  }

  #abort(matches: (volume: string) => boolean): void {
    for (const [volume, { volumes, controller }] of this.#running) {
      if (!volumes.some(matches)) continue;
      controller.abort();
      this.#running.delete(volume);
    }
  }

  protected async run(): Promise<void> {
    const rows = volumeMoves.rows(this.store.view());
    for (const move of rows.all()) {
      if (!isActiveMove(move) || this.#running.has(move.id)) continue;
      const moves = [move.id, ...(move.together ?? [])].map((name) => rows.get(name)).filter(isActiveMove);
      const entry = { volumes: moves.map(({ id }) => id), controller: new AbortController() };
      for (const volume of entry.volumes) this.#running.set(volume, entry);
      void this.#execute(moves, entry.controller.signal);
    }
  }

  async #execute(moves: readonly Readonly<VolumeMove>[], signal: AbortSignal): Promise<void> {
    const { store, nodes, clock, log } = this;
    const fields = { volumes: moves.map(({ id }) => id).join(), to: moves[0]!.to.hostname };
    const move = new Move({ store, nodes, clock, log }, moves, signal);
    try {
      await move.run();
      log('info', 'volumes moved', fields);
    } catch (error) {
      if (!signal.aborted) log('warn', 'cannot move volumes', { ...fields, error });
      // Retry until the failure is stored, because the tasks stay stopped until then.
      while (!signal.aborted) await move.fail(error).catch(() => sleep(retryMs));
      // If the node cannot be reached, it removes the copy at its next start or with the next move.
      for (const { id, to } of moves)
        if (this.reconciler.isOn && operationOn(store.view(), id) === undefined)
          await nodes.discardCopy(to, id, new AbortController().signal).catch(() => undefined);
    }
  }
}
