type Contain = <T>(work: () => Promise<T>) => Promise<T>;

/** A queue of tasks that run one at a time, in arrival order. */
export class Turns {
  readonly #contain: Contain;
  #last: Promise<unknown> = Promise.resolve();

  /** `contain` wraps the work of each turn. */
  constructor(contain: Contain = (work) => work()) {
    this.#contain = contain;
  }

  take<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#last.then(() => this.#contain(work));
    this.#last = turn.catch(() => undefined);
    return turn;
  }

  /** Resolves when all work queued so far has finished. */
  async idle(): Promise<void> {
    await this.#last;
  }
}
