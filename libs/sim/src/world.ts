/**
 * A Raft group in a simulated world that is generated from a seed. The options define the members, network, disks and
 * clocks. Clients run operations, faults are injected, and checkers inspect every step. Then everything is healed, and
 * the group must make progress within a time limit. Finally, the clients' history is checked for linearizability.
 */
import { type MemberId, type Membership, membersOf, type SnapshotIntake, votersOnly } from '#libs/raft';
import type { Rules } from '#libs/raft/testing';
import { AllCheckers } from './checkers/all.js';
import { Client } from './client.js';
import { SimClock } from './clock.js';
import { SimDisk } from './disk.js';
import { Faults } from './faults.js';
import { HistoryRecorder, toOperations } from './linearizability/history.js';
import { describeVerdict, judge } from './linearizability/judge.js';
import { keyValueModel } from './linearizability/key-value.js';
import { Member } from './member.js';
import { MemberProcess } from './member-process.js';
import { SimNetwork } from './network.js';
import { Operator } from './operator.js';
import type { WorldOptions } from './options.js';
import { describePacket, type Packet } from './packets.js';
import { plots } from './plots/index.js';
import { Stage } from './plots/stage.js';
import { SeededRandom } from './random.js';
import { emptyReport, type RunReport } from './report.js';
import { Scheduler } from './scheduler.js';

/** How long the group may take to settle after the faults have stopped. */
const healMsMax = 60_000;
const probeMsMax = 60_000;
const lookEveryMs = 100;
const judgeStepsMax = 300_000;
/** The limit on events per simulated second: ten times the rate of a busy world. */
const eventsPerSecondMax = 50_000;

export class Violation extends Error {}

export class World {
  readonly random: SeededRandom;
  readonly scheduler = new Scheduler();
  readonly network: SimNetwork<Packet>;
  readonly checkers = new AllCheckers((finding) => this.report(finding));
  readonly history = new HistoryRecorder();
  readonly members = new Map<MemberId, Member>();
  readonly counts: RunReport = emptyReport();
  /** The newest membership that was applied anywhere. */
  membership: { index: number; membership: Membership };
  /** Receives a line for every event when a run is traced. */
  trace: ((line: string) => void) | undefined;
  readonly #clients: Client[] = [];
  readonly #faults: Faults;
  readonly operator: Operator;
  #finding: string | undefined;
  #acknowledgedIndex = 0;
  readonly #stage: Stage | undefined;
  #nextMember: number;
  #isHealed = false;

  constructor(
    readonly options: WorldOptions,
    /** Rules with a deliberate bug, to use instead of the correct ones. */
    readonly rules?: Rules,
  ) {
    this.random = new SeededRandom(options.seed ^ 0x5eed);
    this.network = new SimNetwork(this.scheduler, this.random, options.network);
    const ids = Array.from({ length: options.members }, (_, i) => `m${i + 1}`);
    this.#nextMember = ids.length + 1;
    const bootstrap = votersOnly(ids);
    this.membership = { index: 0, membership: bootstrap };
    for (const id of ids) this.#addMember(id, bootstrap);
    this.operator = new Operator(this);
    this.#faults = new Faults(this);
    for (let i = 1; i <= options.clients; i++) this.#clients.push(new Client(this, `c${i}`));
    const { plot } = options;
    if (plot !== undefined) this.#stage = new Stage(this, plots[plot].play, () => this.#begin());
  }

  /** Throws a Violation that says what is wrong. */
  async execute(): Promise<RunReport> {
    for (const member of this.members.values()) this.start(member);
    if (this.#stage === undefined) this.#begin();
    await this.#runUntil(this.options.simulatedMs);
    this.#heal();
    await this.#mustCome('rest', healMsMax);
    for (const [at, id] of this.contacts().entries()) {
      const client = this.#clients[at % this.#clients.length];
      client?.plan({ op: 'append', key: 'k1', value: `through ${id} ` }, id);
      for (let key = 1; key <= this.options.keys; key++) client?.plan({ op: 'get', key: `k${key}` }, id);
    }
    await this.#mustCome('progress', probeMsMax);
    this.#judge();
    if (this.#stage?.outcome === 'done') this.counts.plots++;
    this.counts.simulatedMs = this.scheduler.nowMs;
    this.counts.elections = this.checkers.elections.count;
    this.counts.commits = this.checkers.committed.lastIndex;
    this.counts.answers = this.#clients.reduce((sum, { answered }) => sum + answered, 0);
    return this.counts;
  }

  /** Starts the clients, the faults and the operator. This happens after the plot, if there is one. */
  #begin(): void {
    for (const client of this.#clients) client.start();
    this.#faults.start();
    this.operator.start();
  }

  addClient(client: Client): Client {
    this.#clients.push(client);
    return client;
  }

  report(finding: string): void {
    this.tell(() => `FINDING ${finding}`);
    this.#finding ??= `at ${this.scheduler.nowMs.toFixed(1)} ms: ${finding}`;
  }

  tell(line: () => string): void {
    this.trace?.(`${this.scheduler.nowMs.toFixed(1).padStart(9)} ${line()}`);
  }

  acknowledged(index: number): void {
    this.#acknowledgedIndex = Math.max(this.#acknowledgedIndex, index);
  }

  membershipChanged(index: number, membership: Membership): void {
    if (index < this.membership.index) return;
    const known = this.membership.membership;
    this.membership = { index, membership };
    if (isSame(membership, known)) return;
    this.counts.membershipChanges++;
    if (this.#stage?.outcome !== 'playing') this.operator.changed(membership);
    const now = membersOf(membership);
    for (const id of membersOf(known)) if (!now.includes(id)) this.#retireLater(id);
  }

  /** Returns the members that clients know of. Some may be down. */
  contacts(): readonly MemberId[] {
    return membersOf(this.membership.membership);
  }

  leader(): MemberProcess | undefined {
    let newest: MemberProcess | undefined;
    for (const { process, isAwake } of this.members.values()) {
      if (!isAwake || process === undefined || !process.isLeader) continue;
      if (newest === undefined || process.status().term > newest.status().term) newest = process;
    }
    return newest;
  }

  /** Returns the key's value on a random member, as a plausible expected value for a cas. */
  lastSeen(key: string): string | null {
    const { process } = this.random.pick([...this.members.values()]);
    return process?.machine.get(key) ?? null;
  }

  drawFaultMs(...usualMs: readonly number[]): number {
    return this.random.pick(usualMs) * this.options.faultLength;
  }

  drawDiskLatencyMs(): number {
    const [least, most] = this.options.diskLatencyMs;
    return least + this.random.fraction() * (most - least);
  }

  /** Cuts these members, and possibly some others, off from the rest. */
  separate(some: readonly MemberId[]): void {
    this.#faults.separate(some);
  }

  /** Cuts only the incoming links, so others can still hear the member. */
  deafen(id: MemberId): void {
    this.#faults.cutLinks([...this.members.keys()].map((other) => [other, id] as const));
  }

  /** Randomly notifies each end of a broken link, after a short delay. */
  linkBroke(a: MemberId, b: MemberId): void {
    const { linkNewsChance } = this.options;
    if (linkNewsChance === 0) return;
    for (const [id, peer] of [
      [a, b],
      [b, a],
    ] as const) {
      if (!this.random.chance(linkNewsChance)) continue;
      this.scheduler.after(this.random.below(50), () => {
        const member = this.members.get(id);
        const process = member?.process;
        if (process !== undefined) member?.whenAwake(process, () => process.unreachable(peer));
      });
    }
  }

  newMember(): Member {
    return this.#addMember(`m${this.#nextMember++}`, undefined);
  }

  start(member: Member): void {
    if (member.isUp || member.isDamaged || member.isGone) return;
    const process = new MemberProcess(member, this, ++member.starts);
    member.process = process;
    process
      .start()
      .then(() => {
        if (!process.isOver) member.isDecayed = false;
      })
      .catch((error: unknown) => this.#startFailed(member, process, error));
  }

  /** After `kill`, the writes in the kernel's cache survive. After `power`, unsynced writes may be lost. */
  crash(member: Member, kind: 'kill' | 'power'): void {
    if (kind === 'power') member.disk.crash();
    else member.disk.revive();
    if (member.process === undefined) return;
    this.tell(() => `${member.id} crashes (${kind})`);
    this.counts.crashes++;
    this.#processOver(member);
    this.#restartLater(member);
  }

  /** Crashes a member whose disk has reached the operation that was chosen for the crash. */
  endInWrite(member: Member): void {
    const kind = this.random.pick(['kill', 'power'] as const);
    if (kind === 'power') member.disk.crash();
    else member.disk.revive();
    this.crash(member, 'kill');
  }

  /** Crashes the member within a few milliseconds, and restarts it shortly after. */
  crashSoon(member: Member): void {
    member.crashAfterSend = undefined;
    const { process } = member;
    this.scheduler.after(this.random.below(3), () => {
      if (process === undefined || process.isOver) return;
      this.crash(member, this.random.pick(['kill', 'power']));
      this.scheduler.after(this.random.pick([0, 5, 40]), () => this.start(member));
    });
  }

  elected(id: MemberId): void {
    this.#faults.elected(id);
  }

  /** Ends a process whose storage failed; it is started again later. */
  processEnded(member: Member): void {
    const { process } = member;
    if (process === undefined) return;
    if (member.disk.isDead) {
      this.scheduler.after(0, () => {
        if (member.process === process) this.endInWrite(member);
      });
      return;
    }
    this.tell(() => `${member.id} ends: its storage failed`);
    this.counts.storageFailures++;
    this.#processOver(member);
    this.#restartLater(member);
  }

  switchOff(member: Member): void {
    this.tell(() => `${member.id} is switched off for good`);
    member.isGone = true;
    this.#processOver(member);
    this.network.detach(member.id);
  }

  send(from: string, to: string, packet: Packet): void {
    this.tell(() => `${from} sends ${to} ${describePacket(packet)}`);
    // Client requests are never duplicated, because a driver would treat the copy as a second request.
    this.network.send(from, to, packet, { once: packet.kind === 'request' });
  }

  delay(ms: number): Promise<void> {
    return new Promise((resolve) => this.scheduler.after(ms, resolve));
  }

  /** Returns the snapshot intake of the member `to`. Throws if the connection is broken. */
  intakeOf(from: MemberId, to: MemberId): SnapshotIntake {
    const member = this.members.get(to);
    const process = member?.isAwake ? member.process : undefined;
    const intake = process?.intake();
    if (intake === undefined || this.network.isCut(from, to)) throw new Error('the stream broke');
    return intake;
  }

  #addMember(id: MemberId, bootstrap: Membership | undefined): Member {
    const drift = (this.random.fraction() * 2 - 1) * this.options.clockDriftMax;
    const clock = new SimClock(this.scheduler, { rate: 1 + drift });
    const member = new Member(id, new SimDisk(this.random), clock, bootstrap);
    this.members.set(id, member);
    this.network.attach(id, (from, packet) => {
      const { process } = member;
      this.tell(
        () => `${id} gets from ${from} ${describePacket(packet)}${process === undefined ? ' (down)' : ''}`,
      );
      if (process !== undefined) member.whenAwake(process, () => process.receive(from, packet));
    });
    return member;
  }

  #startFailed(member: Member, process: MemberProcess, error: unknown): void {
    if (process.isOver) return;
    this.tell(() => `${member.id} does not start: ${String(error)}`);
    this.#processOver(member);
    const isDamage = error instanceof Error && 'code' in error && error.code === 'data-damaged';
    if (isDamage && !member.disk.isDead) {
      if (!member.isDecayed) this.report(`${member.id} refuses its disk, which is sound: ${error.message}`);
      member.isDamaged = true;
      this.counts.damageFound++;
      return;
    }
    const isStorage = error instanceof Error && /ENOSPC|EIO|CRASH/.test(error.message);
    if (!isStorage && !isDamage) this.report(`${member.id} does not start: ${String(error)}`);
    if (member.disk.isDead) this.endInWrite(member);
    this.counts.storageFailures++;
    this.#restartLater(member);
  }

  #processOver(member: Member): void {
    member.process?.end();
    member.process = undefined;
    member.forgetBacklog();
    for (const id of this.members.keys()) if (id !== member.id) this.linkBroke(id, member.id);
  }

  #restartLater(member: Member): void {
    const delayMs = this.#isHealed ? 100 : this.drawFaultMs(10, 500, 3000, 8000);
    this.scheduler.after(delayMs, () => this.start(member));
  }

  #retireLater(id: MemberId): void {
    // The removed member keeps running for a while. It may not know of its removal, and must not disrupt the group.
    this.scheduler.after(3000 + this.random.below(15_000), () => {
      const member = this.members.get(id);
      if (member === undefined) return;
      // Keep the member running if it is in the membership again, through a later change or a lagging member's view.
      if (membersOf(this.membership.membership).includes(id)) return;
      // Members that have not learned of the removal still need this one, so a careful operator waits until most have.
      if (this.#isRemovalKnown(id)) this.switchOff(member);
      else this.#retireLater(id);
    });
  }

  #isRemovalKnown(id: MemberId): boolean {
    const { voters } = this.membership.membership;
    const knowing = voters.filter((voter) => {
      const process = this.members.get(voter)?.process;
      if (process === undefined) return false;
      // A member that has just joined has an empty membership, which does not show that it knows of the removal.
      const known = membersOf(process.membership);
      return known.length > 0 && !known.includes(id);
    });
    return knowing.length * 2 > voters.length;
  }

  #heal(): void {
    this.tell(() => 'everything is healed');
    this.#isHealed = true;
    this.#stage?.end('given-up');
    this.#faults.stop();
    this.network.isReliable = true;
    this.network.mendAll();
    for (const client of this.#clients) client.stopDrawing();
    for (const member of this.members.values()) {
      this.#faults.repair(member);
      this.start(member);
    }
  }

  async #runUntil(untilMs: number): Promise<void> {
    let second = 0;
    let events = 0;
    while (this.scheduler.runNext(untilMs)) {
      if (++events > eventsPerSecondMax)
        this.report(`a storm: over ${eventsPerSecondMax} events in a second`);
      if (this.scheduler.nowMs >= (second + 1) * 1000) {
        second = Math.floor(this.scheduler.nowMs / 1000);
        events = 0;
      }
      // Let the promises of the drivers and their storage run between events.
      await new Promise((resolve) => setImmediate(resolve));
      this.#stage?.look();
      if (this.#finding !== undefined) throw new Violation(this.#finding);
    }
  }

  async #mustCome(what: 'rest' | 'progress', withinMs: number): Promise<void> {
    const endMs = this.scheduler.nowMs + withinMs;
    while (this.scheduler.nowMs < endMs) {
      await this.#runUntil(this.scheduler.nowMs + lookEveryMs);
      if (this.#unrest() === undefined) return;
    }
    throw new Violation(`liveness: no ${what} within ${withinMs} ms of sound life: ${this.#unrest()}`);
  }

  /** Why the group is not at rest; undefined when every member has applied every entry. */
  #unrest(): string | undefined {
    const leader = this.leader();
    if (leader === undefined) return 'there is no leader';
    const busy = this.#clients.find(({ isBusy }) => isBusy);
    if (busy !== undefined) return `${busy.id} waits for an answer`;
    const { commit, lastIndex } = leader.status();
    if (commit < lastIndex) return `${leader.id} has committed ${commit} of ${lastIndex}`;
    if (commit < this.#acknowledgedIndex) {
      return `${leader.id} ends at ${commit}, a write at ${this.#acknowledgedIndex} was acknowledged`;
    }
    if (this.operator.hasWork()) return 'the membership is still to change';
    for (const id of this.contacts()) {
      const index = this.members.get(id)?.process?.machine.index;
      if (index !== commit) return `${id} has applied ${index ?? 'nothing'} of ${commit}`;
    }
    return undefined;
  }

  #judge(): void {
    const verdict = judge(keyValueModel, toOperations(this.history.events), judgeStepsMax);
    if (verdict.kind === 'violation') throw new Violation(describeVerdict(keyValueModel, verdict));
    if (verdict.kind === 'undecided') this.counts.undecided++;
  }
}

function isSame(a: Membership, b: Membership): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
