/** Operator of the group: changes the membership, transfers leadership, replaces members with damaged disks. */
import {
  isJoint,
  type MemberId,
  type Membership,
  type MembershipChange,
  type MembershipTransition,
  membersOf,
} from '#libs/raft';
import type { Member } from './member.js';
import type { MemberProcess } from './member-process.js';
import type { World } from './world.js';

const votersMin = 3;
const membersMax = 8;
const lookEveryMs = 700;
/** Longer than any request takes, as long as the leader that received it stays up. */
const patienceMs = 6000;

export class Operator {
  #isAsking = false;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  start(): void {
    this.#world.scheduler.after(lookEveryMs, () => {
      this.#mendGroup();
      this.start();
    });
  }

  /** True if a member with a damaged disk must be replaced, or a joint phase must be ended. */
  hasWork(): boolean {
    return this.#damagedMember() !== undefined || isJoint(this.#world.membership.membership);
  }

  transfer(): void {
    const leader = this.#world.leader();
    const others = this.#voters().filter((id) => id !== leader?.id);
    if (leader === undefined || others.length === 0) return;
    leader.transfer(this.#world.random.pick(others), (outcome) => {
      if (outcome === 'stepped-down') this.#world.counts.transfers++;
    });
    // Sometimes cut the old leader's incoming links, so that it is the last to learn of the new leader.
    if (this.#world.random.chance(0.5)) this.#world.deafen(leader.id);
  }

  /**
   * Picks a random change and requests it from the leader. Sometimes it asks a deposed leader, or asks while another
   * change is in progress.
   */
  change(at: Member): void {
    const { random } = this.#world;
    const isHasty = random.chance(0.3);
    if (!isHasty && (this.#isAsking || isJoint(this.#world.membership.membership))) return;
    const leader = isHasty && at.process?.isLeader ? at.process : this.#world.leader();
    const changes = this.#draw(leader?.id);
    const transition = random.pick(['auto', 'auto', 'joint', 'joint-until-left'] as const);
    if (leader === undefined || changes.length === 0) return;
    this.#ask(leader, changes, transition);
    // Sometimes partition the leader off together with the learners.
    const { learners } = this.#world.membership.membership;
    if (learners.length > 0 && random.chance(0.3)) this.#world.separate([leader.id, ...learners]);
  }

  /** Called when the first member has applied a change. Sometimes cuts off the departing voters at that moment. */
  changed({ voters, outgoing }: Membership): void {
    const leaving = outgoing.filter((id) => !voters.includes(id));
    if (leaving.length > 0 && this.#world.random.chance(0.5)) this.#world.separate(leaving);
  }

  #voters(): readonly MemberId[] {
    return this.#world.membership.membership.voters;
  }

  #damagedMember(): MemberId | undefined {
    return membersOf(this.#world.membership.membership).find((id) => this.#world.members.get(id)?.isDamaged);
  }

  #mendGroup(): void {
    if (this.#isAsking) return;
    const { membership } = this.#world.membership;
    if (isJoint(membership)) {
      if (!membership.autoLeave) this.#leaveJoint();
      return;
    }
    const damaged = this.#damagedMember();
    if (damaged === undefined) return;
    const isVoter = membership.voters.includes(damaged);
    const leader = this.#world.leader();
    if (leader === undefined) return;
    this.#ask(
      leader,
      [{ kind: 'remove', id: damaged }, ...(isVoter ? [this.#addition('add-voter')] : [])],
      'auto',
    );
  }

  #draw(leader: MemberId | undefined): MembershipChange[] {
    const world = this.#world;
    const { random } = world;
    const { voters, learners } = world.membership.membership;
    const size = voters.length + learners.length;
    // Remove a voter only above the minimum size, and not while a member is damaged. A damaged member still counts
    // towards the majority, and another change in progress may shrink the group further.
    const canLose = voters.length > votersMin && this.#damagedMember() === undefined;
    switch (random.below(9)) {
      case 0:
        return size < membersMax ? [this.#addition('add-voter')] : [];
      case 1:
        return size < membersMax ? [this.#addition('add-learner')] : [];
      case 2:
        return learners.length > 0 ? [{ kind: 'add-voter', id: random.pick(learners) }] : [];
      case 3:
        return canLose ? [{ kind: 'remove', id: random.pick(voters) }] : [];
      case 4:
        return canLose ? [{ kind: 'add-learner', id: random.pick(voters) }] : [];
      case 5:
        return learners.length > 0 ? [{ kind: 'remove', id: random.pick(learners) }] : [];
      default: {
        // Replaces several members at once, often most of them, never the leader.
        const share = random.pick([0.3, 0.8]);
        const out = voters.filter((id) => id !== leader && random.chance(share)).slice(0, membersMax - size);
        return out.flatMap((id) => [{ kind: 'remove', id }, this.#addition('add-voter')] as const);
      }
    }
  }

  #addition(kind: 'add-voter' | 'add-learner'): MembershipChange {
    return { kind, id: this.#world.newMember().id };
  }

  #ask(leader: MemberProcess, changes: readonly MembershipChange[], transition: MembershipTransition): void {
    const added = changes.filter(({ kind, id }) => kind !== 'remove' && this.#isNew(id));
    for (const { id } of added) {
      const member = this.#world.members.get(id);
      if (member !== undefined) this.#world.start(member);
    }
    this.#wait((done) =>
      leader.changeMembership(changes, transition, (outcome) => {
        // If the change was refused, drop the members that it would have added, because they were never in the group.
        // Keep them after `replaced`, because the entry may have reached other members and may still be committed.
        if (outcome !== 'done' && outcome !== 'replaced') this.#drop(added);
        done();
      }),
    );
  }

  #leaveJoint(): void {
    const leader = this.#world.leader();
    if (leader !== undefined) this.#wait((done) => leader.leaveJoint(done));
  }

  #wait(ask: (done: () => void) => void): void {
    this.#isAsking = true;
    let isOver = false;
    const done = (): void => {
      if (isOver) return;
      isOver = true;
      this.#isAsking = false;
    };
    this.#world.scheduler.after(patienceMs, done);
    ask(done);
  }

  #isNew(id: MemberId): boolean {
    return this.#world.members.get(id)?.starts === 0;
  }

  #drop(added: readonly MembershipChange[]): void {
    for (const { id } of added) {
      const member = this.#world.members.get(id);
      if (member !== undefined) this.#world.switchOff(member);
      this.#world.members.delete(id);
    }
  }
}
