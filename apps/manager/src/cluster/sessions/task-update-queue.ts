/**
 * Queues and rate-limits the nodes that must be sent changes to their own tasks. A message and its reply cost the
 * leader more than a placement. So while thousands of tasks are changing, nodes wait in a queue, and each receives
 * several tasks at once.
 */
const messagesPerMs = 1;
/** This many messages are sent without waiting. */
const burstMax = 500;
/** After this long without a task change, there is nothing more to batch, so the limit is lifted. */
const quietMs = 200;
const turnMs = 20;

export class TaskUpdateQueue<Node> {
  readonly #urgent = new Set<Node>();
  readonly #line = new Set<Node>();
  #allowance = burstMax;
  #countedMs = Number.NEGATIVE_INFINITY;
  #changedMs = Number.NEGATIVE_INFINITY;

  /** An urgent node skips the queue. */
  add(node: Node, { isUrgent, nowMs }: { isUrgent: boolean; nowMs: number }): void {
    (isUrgent ? this.#urgent : this.#line).add(node);
    this.#changedMs = nowMs;
  }

  /** Call when the node has been sent its tasks, either from this queue or as part of another message. */
  told(node: Node): void {
    this.#urgent.delete(node);
    this.#line.delete(node);
  }

  clear(): void {
    this.#urgent.clear();
    this.#line.clear();
  }

  /** Yields the nodes whose turn it is, and removes each from the queue. */
  *due(nowMs: number): Generator<Node, void> {
    this.#allowance = Math.min(burstMax, this.#allowance + (nowMs - this.#countedMs) * messagesPerMs);
    this.#countedMs = nowMs;
    for (const node of this.#urgent) {
      this.told(node);
      yield node;
    }
    for (const node of this.#line) {
      if (this.#isHeld(nowMs)) return;
      this.#allowance = Math.max(0, this.#allowance - 1);
      this.told(node);
      yield node;
    }
  }

  /** Returns the time until `due` should be called again, or undefined if no node is waiting. */
  waitMs(nowMs: number): number | undefined {
    if (this.#urgent.size > 0) return 0;
    if (this.#line.size === 0) return undefined;
    return this.#isHeld(nowMs) ? turnMs : 0;
  }

  #isHeld(nowMs: number): boolean {
    return this.#allowance < 1 && nowMs - this.#changedMs < quietMs;
  }
}
