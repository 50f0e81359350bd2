import type { Member } from './member.js';
import type { MemberProcess } from './member-process.js';
import type { World } from './world.js';

/** Schedules the work of one process. None of it runs after the process has ended. */
export class ProcessTime {
  #diskFreeAtMs = 0;
  readonly #process: MemberProcess;
  readonly #member: Member;
  readonly #world: World;

  constructor(process: MemberProcess, member: Member, world: World) {
    this.#process = process;
    this.#member = member;
    this.#world = world;
  }

  /** If the process is paused at that time, the work runs when it resumes. */
  later(delayMs: number, work: () => void): void {
    this.#world.scheduler.after(delayMs, () => this.#member.whenAwake(this.#process, work));
  }

  /** Runs the work after a simulated disk latency. The disk handles one request at a time. */
  afterDisk(work: () => void): void {
    const { scheduler } = this.#world;
    const begin = Math.max(scheduler.nowMs, this.#diskFreeAtMs, this.#member.diskStalledUntilMs);
    this.#diskFreeAtMs = begin + this.#world.drawDiskLatencyMs();
    this.later(this.#diskFreeAtMs - scheduler.nowMs, () => {
      work();
      if (this.#member.disk.isDead) this.#world.endInWrite(this.#member);
    });
  }
}
