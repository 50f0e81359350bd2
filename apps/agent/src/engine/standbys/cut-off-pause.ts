/**
 * Pauses the writers of a volume's home node while it is cut off, because a failover would lose whatever they
 * acknowledge. The pause only limits the loss. Two writers are ruled out by the kill at the end of the lease.
 */

import { connect } from 'node:net';
import { leaseMs, longLeaseMs, type LeaseTerms } from '#libs/leases';
import type { Log } from '#libs/log';

export interface PauseDependencies {
  leases(): readonly LeaseTerms[];
  /** How long the volume may still be written. Infinity if it has no deadline. */
  leftMs(volume: string): number;
  /** Whether the witness's machine, or that of another manager, answers. */
  reachesAnyPeer(lease: LeaseTerms): Promise<boolean>;
  /** Keeps the volumes' writers frozen during `work`. */
  freeze(volumes: readonly string[], work: () => Promise<void>): Promise<unknown>;
  sleep(ms: number): Promise<void>;
  log: Log;
}

const lookEveryMs = 1_000;
/**
 * The writers are paused after half of the lease even if other machines answer, because the leader then counts this
 * node as down. Checks are counted instead of time, so that a stall of this process does not cause a pause.
 */
const looksMax = leaseMs / 2 / lookEveryMs;
const pollMs = 100;
/** The pause lasts this long past the deadline, so that the guard has sent its kill before a writer is thawed. */
const killMs = 1_000;

export class CutOffPause {
  readonly #deps: PauseDependencies;
  /** The leases, by ID, whose last request for a renewal is still unanswered. */
  readonly #silences = new Map<string, { isRefused?: true; isCutOff?: true }>();
  #isPausing = false;
  #isStopped = false;

  constructor(deps: PauseDependencies) {
    this.#deps = deps;
  }

  /** Call it with every request for a renewal. */
  asked(lease: LeaseTerms): void {
    if (!this.#silences.has(lease.id)) void this.#watch(lease);
  }

  renewed(leaseId: string): void {
    this.#silences.delete(leaseId);
  }

  /** Call it when the witness refuses to renew the lease. */
  refused(leaseId: string): void {
    Object.assign(this.#silences.get(leaseId) ?? {}, { isRefused: true });
  }

  /** Ends all pausing. A machine that shuts down loses its network too, and its tasks must still be able to stop. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Pauses the writers once the node is cut off. It tests TCP connections, because a kernel answers them even while its
   * machine is busy, its daemon restarts or the managers elect a leader.
   */
  async #watch(lease: LeaseTerms): Promise<void> {
    const { leases, sleep, reachesAnyPeer } = this.#deps;
    const silence: { isRefused?: true; isCutOff?: true } = {};
    for (const id of this.#silences.keys())
      if (!leases().some((each) => each.id === id)) this.#silences.delete(id);
    this.#silences.set(lease.id, silence);
    for (let looks = 1; !silence.isCutOff; looks++) {
      await sleep(lookEveryMs);
      if (this.#isStopped || this.#silences.get(lease.id) !== silence) return;
      if (looks >= looksMax || silence.isRefused || !(await reachesAnyPeer(lease))) silence.isCutOff = true;
    }
    if (!this.#isPausing) await this.#pause();
  }

  /** Returns the volumes to pause. Those without a deadline are left out, because they cannot fail over. */
  #volumes(): string[] {
    const { leases, leftMs } = this.#deps;
    return leases()
      .filter(({ id }) => !this.#isStopped && this.#silences.get(id)?.isCutOff)
      .flatMap(({ volumes }) => volumes)
      .filter((volume) => leftMs(volume) <= longLeaseMs && leftMs(volume) > -killMs);
  }

  /** Freezes all cut-off volumes in one pause, and starts a new one when that set changes. */
  async #pause(): Promise<void> {
    const { freeze, sleep, log } = this.#deps;
    this.#isPausing = true;
    for (let volumes = this.#volumes(); volumes.length > 0; volumes = this.#volumes()) {
      log('warn', 'pausing the writers of volumes, because nobody renews their lease', { volumes });
      await freeze(volumes, async () => {
        while (this.#volumes().join() === volumes.join()) await sleep(pollMs);
      }).then(
        () => log('info', 'the pause of the writers has ended', { volumes }),
        (error: unknown) => (log('warn', 'cannot pause the writers', { error }), sleep(lookEveryMs)),
      );
    }
    this.#isPausing = false;
  }
}

/** Long enough for Linux's second connection attempt, which follows after one second. */
const connectMs = 1_500;

/** True if any of the machines accepts or refuses a TCP connection. */
export async function isAnyReachable(addresses: readonly { host: string; port: number }[]): Promise<boolean> {
  const sockets = addresses.map((address) => connect(address));
  const answered = new Promise<boolean>((resolve) => {
    for (const socket of sockets)
      socket
        .once('connect', () => resolve(true))
        .on('error', ({ code }: NodeJS.ErrnoException) => code === 'ECONNREFUSED' && resolve(true));
    // Wait one more turn, because after a stall Node.js runs its timers before it reads the waiting answers.
    setTimeout(() => setImmediate(resolve, false), connectMs).unref();
  });
  return answered.finally(() => sockets.forEach((socket) => socket.destroy()));
}
