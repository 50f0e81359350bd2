/** A machine in the group. Its disk and clock outlive its process. */
import type { MemberId, Membership, Message } from '#libs/raft';
import type { SimClock } from './clock.js';
import type { SimDisk } from './disk.js';
import type { MemberProcess } from './member-process.js';

export class Member {
  /** Undefined while the machine is down. */
  process: MemberProcess | undefined;
  starts = 0;
  /** A bit of the disk has flipped since it was last known to be sound. */
  isDecayed = false;
  /** The storage refused the disk at startup, so the member never comes back and must be replaced. */
  isDamaged = false;
  /** Removed from the group and switched off. */
  isGone = false;
  diskStalledUntilMs = 0;
  /** The state machine applies nothing until this time. */
  applyStalledUntilMs = 0;
  /** The process crashes right after the next message of this kind, and comes back soon. */
  crashAfterSend: Message['kind'] | undefined;
  #isPaused = false;
  #backlog: (() => void)[] = [];

  constructor(
    readonly id: MemberId,
    readonly disk: SimDisk,
    readonly clock: SimClock,
    /** Set on the founders. */
    readonly bootstrap: Membership | undefined,
  ) {}

  get isUp(): boolean {
    return this.process !== undefined;
  }

  get isAwake(): boolean {
    return this.isUp && !this.#isPaused;
  }

  /** Runs the work now, or when the paused process resumes. The work is dropped if the process ends first. */
  whenAwake(process: MemberProcess, work: () => void): void {
    const guarded = (): void => {
      if (!process.isOver) work();
    };
    if (this.#isPaused) this.#backlog.push(guarded);
    else guarded();
  }

  pause(): void {
    this.#isPaused = true;
    this.clock.stop();
  }

  resume(): void {
    this.#isPaused = false;
    // Deliver the missed ticks first, so that a lease does not outlast a pause.
    this.clock.goOn();
    for (const work of this.#backlog.splice(0)) work();
  }

  forgetBacklog(): void {
    this.#backlog = [];
    this.#isPaused = false;
    this.clock.goOn();
  }
}
