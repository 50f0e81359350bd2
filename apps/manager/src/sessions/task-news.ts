/**
 * Nodes that are to hear of their own tasks, and whose turn it is. A message and its answer cost the leader more than a placement: while
 * tasks change by the thousands, nodes wait in line, and each hears of several tasks at once.
 */
const messagesPerMs = 1;
/** So many go out without a wait. */
const burstMax = 500;
/** After so long without a changed task there is nothing more to gather. */
const quietMs = 200;
const turnMs = 20;

export class TaskNews<Node> {
  readonly #urgent = new Set<Node>();
  readonly #line = new Set<Node>();
  #allowance = burstMax;
  #countedMs = Number.NEGATIVE_INFINITY;
  #changedMs = Number.NEGATIVE_INFINITY;

  /** `isUrgent`: the node waits for nobody. */
  add(node: Node, { isUrgent, nowMs }: { isUrgent: boolean; nowMs: number }): void {
    (isUrgent ? this.#urgent : this.#line).add(node);
    this.#changedMs = nowMs;
  }

  /** The node has heard of its tasks, in its turn or with something else. */
  told(node: Node): void {
    this.#urgent.delete(node);
    this.#line.delete(node);
  }

  clear(): void {
    this.#urgent.clear();
    this.#line.clear();
  }

  /** Nodes whose turn it is. Each is taken out as it is given. */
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

  /** Until `due` is to be asked again. Undefined: no node waits. */
  waitMs(nowMs: number): number | undefined {
    if (this.#urgent.size > 0) return 0;
    if (this.#line.size === 0) return undefined;
    return this.#isHeld(nowMs) ? turnMs : 0;
  }

  #isHeld(nowMs: number): boolean {
    return this.#allowance < 1 && nowMs - this.#changedMs < quietMs;
  }
}
