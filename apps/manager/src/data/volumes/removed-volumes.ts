/**
 * Forgets a location when the user removes the volume there, so that no task waits for data that is gone. The home of a pinned volume
 * stays while a service mounts it: that service must not start on an empty directory unnoticed.
 */
import type { Log } from '#libs/log';
import type { Change, ClusterStore, ClusterView, NodeId } from '#libs/model';
import {
  isNode,
  locationsOfVolume,
  planCopyRemoved,
  planDivergedRemoved,
  servicesMounting,
  volumeHomes,
  volumeLocations,
  volumeMoves,
} from '#libs/orchestrator';
import type { Telemetry } from '#libs/telemetry';
import { Inject, Injectable } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken, telemetryToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { planReplaced } from '../volume-backups/replaced-data.js';

export function planRemoval(view: ClusterView, volume: string, nodeId: NodeId): Change[] {
  const home = volumeHomes.rows(view).get(volume);
  if (home === undefined || !isNode(view, home.node, nodeId)) return forgetLocations(view, volume, nodeId);
  if (!home.isShared && servicesMounting(view, volume).length > 0) return [];
  const move = volumeMoves.rows(view).get(volume);
  return [
    volumeHomes.delete(volume, home.version),
    ...(move?.state === 'done' ? [volumeMoves.delete(volume, move.version)] : []),
    ...forgetLocations(view, volume, nodeId),
  ];
}

/** Everything that the cluster forgets when a node's volume or kept copy is gone. */
export function planRemoved(
  view: ClusterView,
  { volume, nodeId }: { volume: string; nodeId: NodeId },
  nowMs: number,
): Change[] {
  const changes = [planRemoval, planCopyRemoved, planDivergedRemoved].flatMap((each) =>
    each(view, volume, nodeId),
  );
  const usesStandIn = changes.some(
    (change) => change.op === 'patch' && change.table === volumeLocations.name && 'node' in change.fields,
  );
  return usesStandIn ? [...changes, ...planReplaced(view, volume, nowMs)] : changes;
}

function forgetLocations(view: ClusterView, volume: string, nodeId: NodeId): Change[] {
  return locationsOfVolume(view, volume).flatMap((location) => {
    const { node, standIn } = location;
    if (isNode(view, standIn, nodeId)) return [volumeLocations.patch(location, { standIn: undefined })];
    if (!isNode(view, node, nodeId)) return [];
    if (standIn === undefined) return [volumeLocations.delete(location.id, location.version)];
    return [volumeLocations.patch(location, { node: standIn, standIn: undefined })];
  });
}

@Injectable()
export class RemovedVolumes extends LeaderLoop {
  /** Removals that have been reported but not stored yet. */
  readonly #pending = new Set<{ volume: string; nodeId: NodeId }>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(telemetryToken) private readonly telemetry: Telemetry,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'removed volumes',
      failure: 'cannot delete the recorded location of a removed volume',
    });
  }

  protected override begin(): (() => void)[] {
    const stopping = new AbortController();
    this.#follow(stopping.signal).catch((error: unknown) =>
      this.log('warn', 'cannot watch for removed volumes', { error }),
    );
    return [() => stopping.abort(), () => this.#pending.clear()];
  }

  protected async run(): Promise<void> {
    for (const removal of this.#pending) {
      // A failed write is not retried, because by then a task may have created the volume again.
      this.#pending.delete(removal);
      const plan = (): Change[] => planRemoved(this.store.view(), removal, this.clock.nowMs());
      if (plan().length > 0) await proposeInSequence(this.store, plan);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const sinceNano = BigInt(Math.floor(this.clock.nowMs())) * 1_000_000n;
    for await (const { Type, Action, Actor, nodeId } of this.telemetry.events({
      sinceNano,
      follow: true,
      signal,
    })) {
      if (Type !== 'volume' || Action !== 'destroy' || nodeId === undefined) continue;
      this.#pending.add({ volume: Actor.ID, nodeId });
      this.reconciler.kick('a volume was removed');
    }
  }
}
