import { leaseMs, longLeaseMs, type LeaseTerms, type Renewal, type RenewalAnswer } from './terms.js';

/** By volume: when its writers are killed, on the node's boot clock. The deadlines outlive the agent, but not a reboot. */
export interface Deadlines {
  keys(): Iterable<string>;
  get(volume: string): number | undefined;
  set(volume: string, untilMs: number): void;
  delete(volume: string): void;
}

/** The deadline while a lease is being prepared. The writers get their guards, which kill nothing yet. */
const never = Number.MAX_SAFE_INTEGER;

/** Decides a node's deadlines from the answers to its renewals. Only one renewal may be on its way to the leader at a time. */
export class LeaseHolder {
  readonly #deadlines: Deadlines;
  #leases: readonly LeaseTerms[];
  #saved: readonly LeaseTerms[];

  /**
   * After a reboot, no saved volume may be written until its lease is renewed. A volume that is being written without
   * a deadline was released just before the agent ended.
   */
  constructor(deadlines: Deadlines, saved: readonly LeaseTerms[], isWritten: (volume: string) => boolean) {
    this.#deadlines = deadlines;
    this.#leases = this.#saved = saved;
    for (const volume of saved.flatMap(({ volumes }) => volumes))
      if (deadlines.get(volume) === undefined && !isWritten(volume)) deadlines.set(volume, 0);
  }

  get leases(): readonly LeaseTerms[] {
    return this.#leases;
  }

  get isSaved(): boolean {
    return JSON.stringify(this.#leases) === JSON.stringify(this.#saved);
  }

  /**
   * Takes a lease on volumes that nothing writes yet. As after a reboot, nothing may until it is renewed, so the leader
   * can store it as confirmed once it is saved. No renewal may be on its way. Returns false for volumes with a lease.
   */
  adopt(lease: LeaseTerms): boolean {
    const { volumes } = this.renewal(() => true, false);
    if (lease.volumes.some((name) => volumes.includes(name))) return false;
    for (const volume of lease.volumes) this.#deadlines.set(volume, 0);
    this.#leases = [...this.#leases, lease];
    return true;
  }

  /** Call it when these leases are on disk. */
  markSaved(leases: readonly LeaseTerms[]): void {
    this.#saved = leases;
  }

  /** `isGuarded`: every writer of the volume would be killed at its deadline. */
  renewal(isGuarded: (volume: string) => boolean, isLong: boolean): Renewal {
    const prepared = this.#leases
      .filter(({ id }) => this.#saved.some((each) => each.id === id))
      .filter(({ volumes }) =>
        volumes.every((name) => this.#deadlines.get(name) !== undefined && isGuarded(name)),
      )
      .map(({ id }) => id);
    const volumes = new Set([...this.#deadlines.keys(), ...this.#leases.flatMap((each) => each.volumes)]);
    return { held: prepared.filter((id) => this.#isEnforced(id)), prepared, volumes: [...volumes], isLong };
  }

  /**
   * Returns true if a lease's deadline has just begun. Renew again at once then: until the leader has that confirmation,
   * the deadline could kill the writers without a failover.
   */
  leaderAnswered({ granted, released }: RenewalAnswer, renewal: Renewal, sentAtMs: number): boolean {
    const untilMs = sentAtMs + (renewal.isLong ? longLeaseMs : leaseMs);
    let hasBegun = false;
    const accepted = granted.filter(({ id, volumes }) => {
      const isEnforced = this.#isEnforced(id);
      if (!isEnforced && !renewal.prepared?.includes(id)) return this.#prepare(volumes);
      hasBegun ||= !isEnforced;
      for (const volume of volumes)
        this.#deadlines.set(volume, isEnforced ? Math.max(untilMs, this.#deadlines.get(volume)!) : untilMs);
      return true;
    });
    for (const volume of released) this.#deadlines.delete(volume);
    const settled = [...released, ...granted.flatMap(({ volumes }) => volumes)];
    const kept = this.#leases.filter(({ volumes }) => !volumes.some((name) => settled.includes(name)));
    this.#leases = [...kept, ...accepted];
    return hasBegun;
  }

  witnessGranted(leaseId: string, sentAtMs: number): void {
    for (const volume of this.#leases.find(({ id }) => id === leaseId)?.volumes ?? [])
      if ((this.#deadlines.get(volume) ?? Infinity) < sentAtMs + leaseMs)
        this.#deadlines.set(volume, sentAtMs + leaseMs);
  }

  /**
   * A new lease drops the deadline of the one that it replaces, which the leader has deleted. Only a new deadline needs
   * space. Without that, the lease stays unconfirmed, and must not hold up the others.
   */
  #prepare(volumes: readonly string[]): boolean {
    try {
      for (const volume of volumes) this.#deadlines.set(volume, never);
      return true;
    } catch {
      for (const volume of volumes) this.#deadlines.delete(volume);
      return false;
    }
  }

  #isEnforced(leaseId: string): boolean {
    const lease = this.#leases.find(({ id }) => id === leaseId);
    return lease?.volumes.every((name) => (this.#deadlines.get(name) ?? never) < never) === true;
  }
}
