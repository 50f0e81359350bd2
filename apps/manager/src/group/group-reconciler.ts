/** On the leader: reconciles the Raft group with the nodes' roles, and records the managers' reachability. */
import { Reconciler } from '#libs/concurrency';
import { throttled, type Log } from '#libs/log';
import type { Change, ClusterStore, Reachability, StoreEvent } from '#libs/model';
import type { RaftNode } from '#libs/raft';
import type { Clock } from '../clock.js';
import { nextGroupStep, release, type GroupStep } from './plan-group.js';

export interface GroupReconcilerDependencies {
  raft: Pick<RaftNode, 'status' | 'members' | 'changeMembership' | 'transferLeadership'>;
  store: ClusterStore;
  clock: Clock;
  log: Log;
}

const lookIntervalMs = 250;
const retryMs = { first: 1_000, max: 1_000 };

export class GroupReconciler {
  readonly #options: GroupReconcilerDependencies;
  readonly reconciler: Reconciler;
  #timer: NodeJS.Timeout | undefined;
  #unwatch: (() => void) | undefined;

  constructor(options: GroupReconcilerDependencies) {
    this.#options = options;
    const log = throttled(options.log);
    this.reconciler = new Reconciler({
      name: 'group of managers',
      run: () => this.#run(),
      retryMs,
      failed: (error) => log('warn', 'cannot change the set of managers; retrying', { error }),
      nowMs: options.clock.nowMs,
    });
  }

  start(): void {
    this.#unwatch = this.#options.store.watch((event) => {
      if (concernsGroup(event)) this.reconciler.kick('manager changed');
    });
    this.#timer = setInterval(() => this.reconciler.kick('periodic check'), lookIntervalMs);
    this.reconciler.start();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#unwatch?.();
    void this.reconciler.stop();
  }

  async #run(): Promise<void> {
    await this.#noteManagers();
    for (let step = this.#next(); step !== undefined && this.reconciler.isOn; step = this.#next()) {
      this.#options.log('info', 'changing the set of managers', { step });
      await this.#take(step);
    }
  }

  #next(): GroupStep | undefined {
    const { raft, store } = this.#options;
    const { id, peers, lastIndex } = raft.status();
    return nextGroupStep({
      self: id,
      members: raft.members(),
      peers,
      lastIndex,
      nodes: store.view().managers(),
    });
  }

  async #take(step: GroupStep): Promise<void> {
    const { raft, store } = this.#options;
    switch (step.kind) {
      case 'change':
        return raft.changeMembership([step.change]);
      case 'hand-over':
        return raft.transferLeadership();
      case 'release':
        await store.propose(release(store.view().cluster, step.nodeId, this.#options.clock.nowMs()));
    }
  }

  /** Records the reachability of each manager, as the leader sees it. */
  async #noteManagers(): Promise<void> {
    const { raft, store } = this.#options;
    const { id, peers } = raft.status();
    // Learners are `unknown` until they can vote.
    const voters = new Set(raft.members().flatMap((member) => (member.kind === 'voter' ? [member.id] : [])));
    const reachable = new Map(peers.map((peer) => [peer.id, peer.reachable]));
    const changes: Change[] = [];
    for (const node of store.view().managers()) {
      const { manager } = node;
      if (manager === undefined) continue;
      const seen = manager.raftId === id || reachable.get(manager.raftId) === true;
      const reachability: Reachability = !voters.has(manager.raftId)
        ? 'unknown'
        : seen
          ? 'reachable'
          : 'unreachable';
      if (manager.reachability === reachability) continue;
      changes.push({
        op: 'patch',
        table: 'nodes',
        id: node.id,
        fields: { manager: { ...manager, reachability } },
        ifVersion: node.version,
      });
    }
    if (changes.length > 0) await store.propose(changes);
  }
}

function concernsGroup(event: StoreEvent): boolean {
  return event.changes.some(
    (change) =>
      change.table === 'nodes' &&
      (change.before?.manager !== undefined ||
        change.after?.manager !== undefined ||
        change.before?.spec.Role !== change.after?.spec.Role),
  );
}
