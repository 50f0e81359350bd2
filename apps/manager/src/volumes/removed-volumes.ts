/** Forgets a location when the user removes the volume there, so that no task waits for data that is gone. */
import type { Log } from '#libs/log';
import type { Change, ClusterStore, ClusterView, NodeId } from '#libs/model';
import { isNode, locationsOfVolume, volumeLocations } from '#libs/orchestrator';
import type { Telemetry } from '#libs/telemetry';
import { Inject, Injectable } from '@nestjs/common';
import { proposeInSequence } from '../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken, telemetryToken } from '../api/edge/providers.js';
import { LeaderLoop } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import type { Duty } from '../leader-duties.js';

export function planRemoval(view: ClusterView, volume: string, nodeId: NodeId): Change[] {
  return locationsOfVolume(view, volume).flatMap((location) => {
    const { node, standIn } = location;
    if (isNode(view, standIn, nodeId)) return [volumeLocations.patch(location, { standIn: undefined })];
    if (!isNode(view, node, nodeId)) return [];
    if (standIn === undefined) return [volumeLocations.delete(location.id, location.version)];
    return [volumeLocations.patch(location, { node: standIn, standIn: undefined })];
  });
}

@Injectable()
@LeaderLoop()
export class RemovedVolumes implements Duty {
  #stopping = new AbortController();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(telemetryToken) private readonly telemetry: Telemetry,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {}

  start(): void {
    this.#stopping = new AbortController();
    this.#follow(this.#stopping.signal).catch((error: unknown) =>
      this.log('warn', 'cannot watch for removed volumes', { error }),
    );
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const sinceNano = BigInt(Math.floor(this.clock.nowMs())) * 1_000_000n;
    for await (const { Type, Action, Actor, nodeId } of this.telemetry.events({
      sinceNano,
      follow: true,
      signal,
    })) {
      if (Type !== 'volume' || Action !== 'destroy' || nodeId === undefined) continue;
      const plan = (): Change[] => planRemoval(this.store.view(), Actor.ID, nodeId);
      if (plan().length === 0) continue;
      await proposeInSequence(this.store, plan).catch((error: unknown) =>
        this.log('warn', 'cannot delete the recorded location of a removed volume', {
          volume: Actor.ID,
          error,
        }),
      );
    }
  }
}
