/**
 * Decides which cluster this node follows if several have its cluster ID. A trial restore of a backup has the ID, the
 * CA and the node list of the original cluster, and contacts those nodes. If they trusted it, it would take over their
 * tasks and demote the real managers to workers.
 */
import type { ClusterHistory } from '#libs/model';

export interface FollowedClusterOptions {
  /** When the followed cluster was restored from a backup. 0 if it never was. */
  restoredAtMs: number;
  /** Called to save the change when the node switches to another copy of the cluster. */
  keep(restoredAtMs: number): void;
  /** Monotonic: never jumps with the machine's clock. */
  nowMs?(): number;
}

/**
 * How long the current leader must be silent before a restored copy is followed. Longer than an election or a manager's
 * start.
 */
const quietMs = 10_000;
/** Replaces `quietMs` just after the node has started. The node tries the managers that it knows during this time. */
const quietMsAtStart = 2_000;

export class FollowedCluster {
  readonly #options: FollowedClusterOptions;
  #restoredAtMs: number;
  #heardAtMs: number;

  constructor(options: FollowedClusterOptions) {
    this.#options = options;
    this.#restoredAtMs = options.restoredAtMs;
    this.#heardAtMs = this.#nowMs() - quietMs + quietMsAtStart;
  }

  /** Called whenever the cluster's leader has sent something. */
  heard(): void {
    this.#heardAtMs = this.#nowMs();
  }

  /** Returns whether to accept a manager with this history. A manager that knows no leader sends none. */
  believes(told: ClusterHistory | undefined): boolean {
    if (told === undefined || told.atMs === this.#restoredAtMs) return true;
    if (told.atMs < this.#restoredAtMs) return false;
    return told.takesOver || this.#nowMs() - this.#heardAtMs >= quietMs;
  }

  /** Follows the cluster with this history. Returns false, and changes nothing, if `believes` rejects it. */
  follow(told: ClusterHistory | undefined): boolean {
    if (!this.believes(told)) return false;
    if (told !== undefined && told.atMs !== this.#restoredAtMs) {
      this.#restoredAtMs = told.atMs;
      this.#options.keep(told.atMs);
    }
    return true;
  }

  isSame(restoredAtMs: number): boolean {
    return restoredAtMs === this.#restoredAtMs;
  }

  #nowMs(): number {
    return this.#options.nowMs?.() ?? performance.now();
  }
}
