/** Removes the copies of snapshots that are surplus or were never finished, as soon as their nodes can be reached. */
import type { Log } from '#libs/log';
import type { ClusterStore, ClusterView } from '#libs/model';
import { referenceTo, resolveNode, stackSnapshots, type StackSnapshot } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import { deployments } from './deployment-table.js';

const retryMs = 30_000;
const removalMsMax = 600_000;

/** Returns false if a node is down. A node that has left the cluster takes its copies with it. */
export async function removeCopies(
  view: ClusterView,
  nodes: NodeVolumes,
  { copies }: Pick<StackSnapshot, 'copies'>,
  signal: AbortSignal,
): Promise<boolean> {
  let isComplete = true;
  for (const copy of copies) {
    const node = resolveNode(view, copy.node);
    if (node?.status.state === 'down') isComplete = false;
    else if (node !== undefined) await nodes.removeSnapshot(referenceTo(node), copy.name, signal);
  }
  return isComplete;
}

function isUnwanted(view: ClusterView, { id, stack, state }: Readonly<StackSnapshot>): boolean {
  if (state !== 'taking') return state === 'discarded';
  const { data } = deployments.find(view, 'open', stack) ?? {};
  return data?.snapshotId !== id || data.state !== 'running';
}

@Injectable()
export class SnapshotRemover extends LeaderLoop {
  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'old snapshots',
      failure: 'cannot remove a snapshot',
      runsAfter: ({ table }) => table === stackSnapshots.name || table === deployments.name,
      mayOutlastTerm: true,
    });
  }

  protected async run(): Promise<number | void> {
    const view = this.store.view();
    let isLeft = false;
    for (const row of stackSnapshots.rows(view).all()) {
      if (!isUnwanted(view, row)) continue;
      const isGone = await removeCopies(view, this.nodes, row, AbortSignal.timeout(removalMsMax)).catch(
        (error: unknown) => this.log('warn', 'cannot remove a snapshot', { snapshot: row.id, error }),
      );
      if (isGone) await this.store.propose([stackSnapshots.delete(row.id)]);
      else isLeft = true;
    }
    this.wakeAt(isLeft ? this.clock.nowMs() + retryMs : undefined);
    return isLeft ? 5_000 : undefined;
  }
}
