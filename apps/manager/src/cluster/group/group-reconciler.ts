/** On the leader: reconciles the Raft group with the nodes' roles, and records the managers' reachability. */
import { throttled, type Log } from '#libs/log';
import type { AppliedChange, Change, ClusterStore, Reachability } from '#libs/model';
import type { MemberId, RaftNode } from '#libs/raft';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { isDeaf, type Hearing } from './deaf-leader.js';
import { nextGroupStep, release, type GroupStep } from './plan-group.js';

export interface GroupReconcilerDependencies {
  raft: Pick<RaftNode, 'status' | 'members' | 'changeMembership' | 'transferLeadership'>;
  store: ClusterStore;
  hearing?(): Hearing;
  clock: Clock;
  log: Log;
}

const lookIntervalMs = 250;
/** The pause between two handovers, so that leadership does not circulate if a handover does not fix the problem. */
const handOverRestMs = 60_000;
const retryMs = { first: 1_000, max: 1_000 };

export class GroupReconciler extends LeaderLoop {
  readonly #options: GroupReconcilerDependencies;
  #handedOverAtMs = -Infinity;

  constructor(options: GroupReconcilerDependencies) {
    super({
      ...options,
      log: throttled(options.log),
      name: 'group of managers',
      failure: 'cannot change the set of managers; retrying',
      retryMs,
      everyMs: lookIntervalMs,
      runsAfter: concernsGroup,
      mayOutlastTerm: true,
    });
    this.#options = options;
  }

  protected async run(): Promise<void> {
    const successor = this.#successorIfUnreachable();
    if (successor !== undefined) return this.#handOver(successor);
    await this.#noteManagers();
    for (let step = this.#next(); step !== undefined && this.reconciler.isOn; step = this.#next()) {
      this.#options.log('info', 'changing the set of managers', { step });
      await this.#take(step);
    }
  }

  protected override isIdle(): boolean {
    const { raft, store } = this.#options;
    return raft.members().length === 1 && store.view().managers().length === 1;
  }

  #successorIfUnreachable(): MemberId | undefined {
    const { raft, store, clock, hearing } = this.#options;
    if (!hearing || Math.abs(clock.nowMs() - this.#handedOverAtMs) < handOverRestMs) return undefined;
    const { id, peers } = raft.status();
    const voters = raft.members().flatMap((member) => (member.kind === 'voter' ? member.id : []));
    const self = store
      .view()
      .managers()
      .find(({ manager }) => manager?.raftId === id);
    // Never hand over with two managers, because either of them could be the cause of the silence.
    if (voters.length < 3) return undefined;
    const able = peers.filter((peer) => peer.id !== id && peer.reachable && voters.includes(peer.id));
    const heard = hearing();
    if (isDeaf(heard, self?.id)) return able[0]?.id;
    // Hand over to a manager that relays another one's session. A relay carries only sessions, but as the leader it
    // would reach both nodes directly.
    const relays = heard.relayIds?.map((nodeId) => store.view().nodes.get(nodeId)?.manager?.raftId);
    return able.find((peer) => relays?.includes(peer.id))?.id;
  }

  #handOver(successor: MemberId): Promise<void> {
    const { raft, clock, log } = this.#options;
    this.#handedOverAtMs = clock.nowMs();
    log('warn', 'other nodes cannot connect to this leader, perhaps because of a firewall; handing over');
    return raft.transferLeadership(successor);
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

function concernsGroup(change: AppliedChange): boolean {
  return (
    change.table === 'nodes' &&
    (change.before?.manager !== undefined ||
      change.after?.manager !== undefined ||
      change.before?.spec.Role !== change.after?.spec.Role)
  );
}
