/**
 * A cluster that runs the real planner, renewals and promotion on the real store tables. Raft is reduced to its promise:
 * only the latest leader, while it reaches a majority, reads or writes. The jobs are impatient, so safety depends on the
 * checks in the product's pure code alone.
 */
import { Grants, renewEveryMs, type RenewalAnswer } from '#libs/leases';
import {
  isEnxameError,
  type Change,
  type ClusterView,
  type MachineStop,
  type NodeId,
  type NodeState,
  type Task,
} from '#libs/model';
import {
  dataPlacementOf,
  homeOf,
  leases,
  planVolumeHomes,
  promotions,
  referenceTo,
  standbys,
  volumeHomes,
  type StandbyCopy,
} from '#libs/orchestrator';
import type { SeededRandom } from '#libs/sim';
import { applyChanges } from '#libs/store';
import type { ExtensionTimes } from '../extension-times.js';
import { leaseToOutlast } from '../failover-rules.js';
import { LeaseEndings, remainingMsOf, seemsStopped } from '../lease-endings.js';
import { answerRenewal } from '../lease-renewals.js';
import { planStandbys, type Job } from '../plan-standbys.js';
import type { Promoted } from '../promotion-commit.js';
import { candidatesOf } from '../standby-nodes.js';
import { planTakeover } from './commits.js';
import { Machine, Network, tickMs } from './lease-machines.js';

/** Leaves out one wait, to show that the simulation notices. */
export type Flaw = 'leader' | 'witness' | 'scheduler';

export interface Start {
  view: ClusterView;
  nowMs: number;
  /** A task of the database, which is not in the store. */
  task: Readonly<Task>;
}

class ForgetfulGrants extends Grants {
  override remainingMs(): number {
    return 0;
  }
}

interface Leader {
  machine: Machine;
  grants: Grants;
  endings: LeaseEndings;
  sinceMs: number;
  heardAtMs: Map<Machine, number>;
}

export const maxLossMs = 120_000;
const driftMax = 0.05;
const rebootWaitMs = 300_000;

export class LeaseWorld {
  view: ClusterView;
  readonly network: Network;
  readonly machines: Machine[];
  leader: Leader | undefined;
  /** No leader is elected before this time. */
  electionAtMs = 0;
  maxLossMs = maxLossMs;
  downAfterMs = 15_000;
  failovers = 0;
  /** How many leases were ended because their holder asked. */
  leaseEnds = 0;
  /** The machines that have announced their shutdown. */
  readonly stopping = new Map<Machine, MachineStop>();
  /** Where the scheduler would start the database if its volumes had no home. */
  fallback: Machine | undefined;
  readonly #random: SeededRandom;
  readonly #flaw: Flaw | undefined;
  readonly #task: Readonly<Task>;
  readonly #adopted = new Map<string, Pick<Promoted, 'nextLease' | 'nextStandbyId'>>();
  #jobs: Job[] = [];
  #plannedIndex = 0;
  #lastWriteAtMs = 0;
  #ids = 0;

  constructor(start: Start, random: SeededRandom, flaw?: Flaw) {
    this.view = start.view;
    this.#task = start.task;
    this.#random = random;
    this.#flaw = flaw;
    this.network = new Network(start.nowMs, random);
    this.machines = Array.from(start.view.nodes.all(), ({ id }) => {
      const rate = 1 + driftMax * [-1, 1, 2 * random.fraction() - 1][random.below(3)]!;
      return new Machine(id, rate, this.network, (atMs) => this.#grants('witness', atMs));
    });
  }

  get home(): Machine {
    const node = homeOf(this.view, 'rows')?.node;
    return node === undefined ? this.fallback! : this.#machine(node.id);
  }

  get witness(): Machine | undefined {
    const row = [...standbys.rows(this.view).all()].find(({ copy, isDiscarded }) => copy && !isDiscarded);
    return row && this.#machine(row.node!.id);
  }

  commit(changes: readonly Change[]): void {
    if (changes.length === 0) return;
    const { state, applied } = applyChanges(this.view, changes, {
      index: this.view.index + 1,
      atMs: this.network.nowMs,
    });
    this.view = state;
    const event = { index: state.index, atMs: this.network.nowMs, changes: applied };
    for (const machine of this.machines)
      if (machine.isOn && !machine.isFrozen) machine.extensions.observe(event, machine.nowMs);
  }

  runFor(ms: number): void {
    for (let left = ms; left > 0; left -= tickMs) {
      this.network.nowMs += tickMs;
      for (const machine of this.machines) machine.tick();
      this.#checkWriters();
      this.#elect();
      for (const machine of this.machines)
        if (machine.isAwake && machine.nowMs >= machine.agent!.askedAtMs + renewEveryMs)
          this.renew(machine, false);
      if (this.#leads(this.leader)) this.#lead(this.leader);
      this.network.deliver();
    }
  }

  /** What `LeaseKeeper` and `LeaseGrantor` do. */
  renew(machine: Machine, isLong: boolean): void {
    const { network, leader } = this;
    const [agent, sentAtMs] = [machine.agent!, machine.nowMs];
    const { holder } = agent;
    agent.askedAtMs = sentAtMs;
    if (!machine.told.isOffered && machine.deadlines.size + holder.leases.length === 0) return;
    for (const { id, standbyId, witness } of holder.leases) {
      const other = this.#machine(witness.nodeId);
      network.sendToAgent(machine, other, () => {
        const { untilMs, isPromoted } = other.copies.get(standbyId) ?? {};
        if (untilMs !== undefined && !isPromoted && other.agent!.witness.renew(standbyId, other.nowMs))
          network.sendToAgent(
            other,
            machine,
            () => machine.agent === agent && holder.witnessGranted(id, sentAtMs),
          );
      });
    }
    if (machine.database && machine.deadlines.size > 0) machine.database.isGuarded = true;
    if (leader === undefined) return;
    const renewal = (agent.query = holder.renewal(() => true, isLong));
    network.send(machine, leader.machine, () => {
      if (!this.#leads(leader)) return;
      if (this.view.nodes.get(machine.id) === undefined) return;
      const times = { nowMs: leader.machine.nowMs, wallMs: network.nowMs };
      const request = { nodeId: machine.id, renewal, grants: leader.grants, ...times };
      const { answer, changes, onceStored } = answerRenewal(this.view, request);
      const isEnd = onceStored !== undefined;
      this.leaseEnds += Number(isEnd);
      const send = (sent: RenewalAnswer): void =>
        network.sendToAgent(leader.machine, machine, () => {
          if (machine.agent?.query === renewal && holder.leaderAnswered(sent, renewal, sentAtMs))
            this.renew(machine, isLong);
        });
      if (changes.length > 0)
        network.after(
          // The log keeps its order, so no command of a user overtakes the end of a lease.
          isEnd ? 0 : network.delayMs(),
          () => {
            const isStored = this.#attempt(leader, () => this.commit(changes));
            if (isLong ? isStored : isEnd) send(isStored ? (onceStored ?? answer) : answer);
          },
        );
      if (changes.length === 0 || !(isLong || isEnd)) send(answer);
    });
  }

  #machine(id: string): Machine {
    return this.machines.find((machine) => machine.id === id)!;
  }

  #grants(grantor: Flaw, startedAtMs: number, extensions?: ExtensionTimes): Grants {
    return new (this.#flaw === grantor ? ForgetfulGrants : Grants)(startedAtMs, (id) =>
      extensions?.of(this.view, id),
    );
  }

  #hasQuorum(machine: Machine): boolean {
    const managers = this.view.managers();
    return (
      managers.some(({ id }) => id === machine.id) &&
      managers.some(({ id }) => id !== machine.id && this.network.links(machine, this.#machine(id)))
    );
  }

  #leads(leader: Leader | undefined): leader is Leader {
    return leader !== undefined && leader === this.leader && this.#hasQuorum(leader.machine);
  }

  #elect(): void {
    const { nowMs } = this.network;
    if (this.#leads(this.leader)) return;
    this.leader = undefined;
    const machine = this.machines[this.#random.below(this.machines.length)]!;
    if (nowMs < this.electionAtMs || !this.#hasQuorum(machine)) return;
    this.leader = {
      machine,
      grants: this.#grants('leader', machine.nowMs, machine.extensions),
      endings: new LeaseEndings(),
      sinceMs: nowMs,
      heardAtMs: new Map(),
    };
  }

  #checkWriters(): void {
    const writers = this.machines.filter(({ database }) => database !== undefined);
    if (writers.length > 1) throw new Error(`two writers: ${writers.map(({ id }) => id).join(' and ')}`);
    if (writers.length === 0) return;
    // The new home could start at any time. With a flaw, the run goes on until it does.
    if (writers[0] !== this.home && this.#flaw === undefined && this.#mayPlace())
      throw new Error('a former home is still writing');
    this.#lastWriteAtMs = this.network.nowMs;
  }

  #mayPlace(): boolean {
    const { wayOut, nodeIds } = dataPlacementOf(this.view, this.#task) ?? {};
    return this.#flaw === 'scheduler' || wayOut === undefined || nodeIds!.includes(this.home.id as NodeId);
  }

  /** Stores a user's command. Returns false if there is no leader, or the product refuses. */
  command(plan: (view: ClusterView) => Change[]): boolean {
    this.#jobs = [];
    return this.leader !== undefined && this.#attempt(this.leader, () => this.commit(plan(this.view)));
  }

  /** Returns false if the leader is gone, or the product refuses. */
  #attempt(leader: Leader, work: () => void): boolean {
    try {
      if (this.#leads(leader)) work();
      return this.#leads(leader);
    } catch (error) {
      if (!isEnxameError(error)) throw error;
      return false;
    }
  }

  #lead(leader: Leader): void {
    const { nowMs } = this.network;
    for (const { id } of this.view.nodes.all()) this.#observe(leader, this.#machine(id));
    if (this.view.index !== this.#plannedIndex || nowMs % 10_000 < tickMs) {
      this.commit(planVolumeHomes(this.view, this.view.serviceIds()));
      const newId = () => `id-${++this.#ids}` as never;
      const { changes, jobs } = planStandbys({ view: this.view, nowMs, newId });
      this.#plannedIndex = this.view.index;
      this.#jobs = changes.length === 0 ? jobs : [];
      this.commit(changes);
    }
    for (const job of this.#jobs)
      if (job.dueAtMs <= nowMs) this.#attempt(leader, () => this.#run(leader, job));
  }

  /** What the sessions do: the node's state, and its assignments. */
  #observe(leader: Leader, machine: Machine): void {
    const { network, view } = this;
    const { status } = view.nodes.get(machine.id)!;
    const isHeard = machine.isAwake && network.links(leader.machine, machine);
    if (isHeard) leader.heardAtMs.set(machine, network.nowMs);
    const silentMs = network.nowMs - (leader.heardAtMs.get(machine) ?? leader.sinceMs);
    const isDown = status.state === 'down' || silentMs >= this.downAfterMs;
    const state: NodeState = isHeard ? 'ready' : isDown ? 'down' : 'disconnected';
    const isExpected = state !== 'down' || (status.stopping === 'reboot' && silentMs < rebootWaitMs);
    const stopping = isHeard ? this.stopping.get(machine) : isExpected ? status.stopping : undefined;
    if (state !== status.state || stopping !== status.stopping) {
      const fields = { status: { state, message: '', address: '', ...(stopping && { stopping }) } };
      this.commit([{ op: 'patch', table: 'nodes', id: machine.id, fields }]);
    }
    const isHome = this.#placeTask(machine, isHeard, stopping === undefined);
    if (!isHeard) return;
    const isOffered = [...leases.rows(view).all()].some(({ holderId }) => holderId === machine.id);
    const told = { index: this.view.index, isHome, isOffered };
    if (
      isHome === machine.told.isHome &&
      isOffered === machine.told.isOffered &&
      (isHome || !machine.database)
    )
      return;
    network.sendToAgent(leader.machine, machine, () => {
      if (told.index < machine.told.index) return;
      machine.told = told;
      if (!isHome) machine.database = undefined;
    });
  }

  /** What the orchestrator and the scheduler do, with one task per node. Returns true if the machine should run it. */
  #placeTask(machine: Machine, isHeard: boolean, isStaying: boolean): boolean {
    const id = machine.id as string as Task['id'];
    const task = this.view.tasks.get(id);
    const isHome = this.home === machine && isStaying;
    if (task === undefined) {
      if (!isHome || !isHeard || !this.#mayPlace()) return false;
      const node = referenceTo(this.view.nodes.get(machine.id)!);
      for (const home of volumeHomes.rows(this.view).all())
        if (!home.hasData) this.commit([volumeHomes.patch(home, { node, hasData: true })]);
      const { version: _version, createdAtMs: _created, updatedAtMs: _updated, ...fields } = this.#task;
      this.commit([{ op: 'put', table: 'tasks', object: { ...fields, id, nodeId: machine.id } }]);
      return true;
    }
    if (task.desiredState === 'running') {
      if (!isHome) this.commit([{ op: 'patch', table: 'tasks', id, fields: { desiredState: 'shutdown' } }]);
      return isHome;
    }
    if (isHeard && !machine.database && !machine.told.isHome) {
      // An agent never starts a task whose end it has reported.
      machine.told = { ...machine.told, index: this.view.index };
      this.commit([{ op: 'delete', table: 'tasks', id }]);
    }
    return false;
  }

  #run(leader: Leader, job: Job): void {
    const { network, view } = this;
    if (job.kind === 'end-lease') {
      const lease = leases.rows(view).get(job.standbyId);
      if (lease && (leader.endings.hasRunOut(view, lease, leader.machine.nowMs) || seemsStopped(view, lease)))
        this.commit([leases.delete(lease.id)]);
      return;
    }
    const row = standbys.rows(view).get(job.standbyId)!;
    if (job.kind === 'place') {
      const context = { group: job.group, home: view.nodes.get(job.from.id)!, others: [] };
      const able = candidatesOf(view, context).filter(({ refusal }) => refusal === undefined);
      const { node } = able[this.#random.below(able.length || 1)] ?? {};
      return void (node && this.commit([standbys.patch(row, { node: referenceTo(node) })]));
    }
    const to = this.#machine(job.to.id);
    if (job.kind === 'failover') return this.#failOver(leader, job, to);
    const reaches = (machine: Machine): boolean => machine.isAwake && network.links(leader.machine, machine);
    if (!reaches(to)) return;
    if (job.kind === 'discard') {
      to.copies.delete(row.id);
      this.commit([standbys.delete(row.id)]);
    } else if (job.kind === 'take-over') {
      to.copies.set(row.id, { untilMs: row.handedOver!.atMs });
      this.commit([standbys.patch(row, { copy: row.handedOver, handedOver: undefined })]);
    } else if (job.kind === 'check-diverged' && to.database === undefined) {
      const promotion = promotions.rows(view).get(job.standbyId)!;
      to.told = { ...to.told, index: view.index, isHome: this.home === to };
      this.commit([promotions.patch(promotion, { isSetAside: true })]);
    } else if (job.kind === 'round' || job.kind === 'handover') {
      const from = this.#machine(job.from.id);
      const stored = to.copies.get(row.id) ?? {};
      to.copies.set(row.id, stored);
      if (stored.isPromoted) return this.commit([standbys.patch(row, { isDiscarded: true })]);
      // The round is cut, perhaps while it writes the first copy.
      if (!reaches(from) || !network.links(from, to) || this.#random.below(4) === 0) return;
      if (job.kind === 'handover' && this.#adoptLease(job, to)) return;
      if (job.kind === 'handover') {
        from.database = undefined;
        from.told = { ...from.told, index: view.index + 1, isHome: false };
      }
      stored.untilMs = network.nowMs;
      to.agent!.witness.resume(row.id);
      const volumes = Object.fromEntries(job.group.volumes.map((name) => [name, 1]));
      const copy: StandbyCopy = { atMs: network.nowMs, volumes, pauseMs: 0, durationMs: 0, sentBytes: 0 };
      if (job.kind === 'round') this.commit([standbys.patch(row, { copy })]);
      else
        this.#finish(leader, job, this.#promoteOn(to, row.id), {
          lastRound: copy,
          ...this.#adopted.get(row.id),
        });
    }
  }

  /** What `sendNextLease` does, but some ticks before the handover is stored, so that renewals come between. */
  #adoptLease({ standbyId, from }: Pick<Promoted, 'standbyId' | 'from'>, to: Machine): boolean {
    const { cause, volumes, startIndex } = promotions.rows(this.view).get(standbyId)!;
    if (cause !== 'request' || to.isDiskFull || to.database) return false;
    const [id, nextStandbyId, agent] = [`id-${++this.#ids}`, `id-${++this.#ids}`, to.agent!];
    const witness = { nodeId: from.id, host: '', port: 0 };
    if (!agent.holder.adopt({ id, volumes, standbyId: nextStandbyId, witness })) return false;
    delete agent.query;
    agent.holder.markSaved((to.saved = agent.holder.leases));
    this.#adopted.set(standbyId, { nextStandbyId, nextLease: { id, volumes, startIndex } });
    return true;
  }

  /** Asks at every tick, so that late and repeated requests are on their way too. */
  #failOver(leader: Leader, job: Extract<Job, { kind: 'failover' }>, to: Machine): void {
    const { network } = this;
    const lease = leaseToOutlast(this.view, promotions.rows(this.view).get(job.standbyId)!);
    if (lease === undefined) throw new Error('a failover without a lease');
    network.sendToAgent(leader.machine, to, () => {
      try {
        to.agent!.witness.requireEnded(job.standbyId, to.nowMs);
      } catch {
        return;
      }
      if (!to.copies.has(job.standbyId)) return;
      const untilMs = this.#promoteOn(to, job.standbyId);
      network.send(to, leader.machine, () =>
        this.#attempt(leader, () => this.#finish(leader, job, untilMs, { endedLeaseId: lease.id })),
      );
    });
  }

  #promoteOn(machine: Machine, standbyId: string): number {
    const copy = machine.copies.get(standbyId)!;
    if (copy.untilMs === undefined) throw new Error('an incomplete copy was promoted');
    copy.isPromoted = true;
    return copy.untilMs;
  }

  #finish(
    { grants, machine }: Leader,
    job: Pick<Promoted, 'standbyId' | 'from' | 'to'>,
    copiedUntilMs: number,
    how: Pick<Promoted, 'lastRound' | 'endedLeaseId'>,
  ): void {
    const { standbyId, from } = job;
    const isRebooting = this.view.nodes.get(from.id)!.status.stopping === 'reboot';
    this.commit(
      planTakeover(this.view, {
        ...job,
        nextStandbyId: `id-${++this.#ids}`,
        ...how,
        nowMs: this.network.nowMs,
        ages: { timeOf: (_id, { atMs }) => atMs },
        remainingMs: (lease) => remainingMsOf(grants, lease, machine.nowMs),
      }),
    );
    const { loss } = promotions.rows(this.view).get(standbyId)!;
    const isReported = loss && loss.sinceMs <= copiedUntilMs && loss.untilMs >= this.#lastWriteAtMs;
    if (this.#lastWriteAtMs > copiedUntilMs && !isReported) throw new Error('more was lost than is reported');
    if (loss === undefined) return;
    if (isRebooting) throw new Error('an announced reboot has lost writes');
    if (loss.untilMs - loss.sinceMs > this.maxLossMs) throw new Error('more was lost than max-loss allows');
    this.failovers++;
  }
}
