/** The leader's record of one member's replication progress, and of whether it may send to that member now. */
import type { ProgressState } from '../types.js';
import { Inflights } from './inflights.js';

export interface InflightLimits {
  inflightAppendsMax: number;
  inflightBytesMax: number;
}

export class Progress {
  state: ProgressState = 'probe';
  /** Highest index known to be on the member's disk. Only grows within a term. */
  match = 0;
  /** Invariant: match < next. */
  next: number;
  /**
   * While true, no append request is sent until the member responds. A heartbeat response also counts, because requests
   * can be lost.
   */
  isPaused = false;
  /** The index of the snapshot being sent. Set only in the `snapshot` state. */
  pendingSnapshot = 0;
  /** The last periodic heartbeat round whose response triggered a check for lost requests. */
  probedRound = 0;
  /** The highest commit index sent in an append request. A change of state lowers it to at most `match`. */
  sentCommit = 0;
  /** Heard from since the last quorum check. */
  recentlyActive = false;
  readonly inflights: Inflights;

  constructor(next: number, limits: InflightLimits) {
    this.next = next;
    this.inflights = new Inflights(limits.inflightAppendsMax, limits.inflightBytesMax);
  }

  get maySend(): boolean {
    return this.state !== 'snapshot' && !this.isPaused;
  }

  becomeProbe(): void {
    // A member that has just received a snapshot has at least the entries that it covers.
    this.next = Math.max(this.match, this.pendingSnapshot) + 1;
    this.#enter('probe');
  }

  becomeReplicate(): void {
    this.next = this.match + 1;
    this.#enter('replicate');
  }

  becomeSnapshot(index: number): void {
    this.#enter('snapshot');
    this.pendingSnapshot = index;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.pendingSnapshot = 0;
    this.sentCommit = Math.min(this.sentCommit, this.match);
    this.inflights.clear();
  }

  /** Records that a request with `count` entries was sent. */
  sent(count: number, bytes: number, commit: number): void {
    this.sentCommit = Math.max(this.sentCommit, commit);
    if (this.state === 'probe') {
      // Probe with one request at a time until an answer tells where the logs agree.
      this.isPaused = true;
      return;
    }
    if (count > 0) {
      this.next += count;
      this.inflights.add(this.next - 1, bytes);
    }
    // Pause while the in-flight window is full, even for empty requests. An acknowledgement frees room, and a heartbeat
    // response lets one request through.
    this.isPaused = this.inflights.isFull;
  }

  /** Records an acknowledgement. Returns true if it advanced `match`. */
  accept(match: number): boolean {
    const isNews = match > this.match;
    if (isNews) {
      this.match = match;
      this.isPaused = false;
      this.inflights.widen();
    }
    this.next = Math.max(this.next, match + 1);
    this.inflights.freeThrough(match);
    return isNews;
  }

  /** Records a rejection. Returns false if it is stale, because newer responses have overtaken it. */
  reject(rejectedPrev: number, retryAt: number): boolean {
    switch (this.state) {
      case 'replicate':
        if (rejectedPrev <= this.match) return false;
        this.inflights.narrow();
        this.becomeProbe();
        return true;
      case 'probe':
        if (this.next - 1 !== rejectedPrev) return false;
        this.next = Math.max(Math.min(rejectedPrev, retryAt), this.match + 1);
        this.isPaused = false;
        return true;
      case 'snapshot':
        return false;
    }
  }

  /**
   * Called when the snapshot's stream has ended. `match` stays unchanged until the member acknowledges the snapshot.
   */
  snapshotEnded(outcome: 'delivered' | 'failed'): void {
    if (this.state !== 'snapshot') return;
    if (outcome === 'failed') this.pendingSnapshot = 0;
    this.becomeProbe();
    // Pause until the member responds. Its acknowledgement of the snapshot may be on its way, and otherwise its next
    // heartbeat response resumes replication.
    this.isPaused = true;
  }
}
