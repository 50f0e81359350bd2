/** Spaces out a drain's handovers once they have stopped the tasks in vain, because each one interrupts the services. */
const waitMs = { first: 60_000, max: 3_600_000 };

export class FailedStops {
  /** By standby. */
  readonly #failures = new Map<string, { count: number; atMs: number; error: unknown }>();

  constructor(readonly nowMs: () => number) {}

  /** Throws the last error while it is too early for another attempt. The first failure causes no wait. */
  requireTurn(standbyId: string): void {
    const { count = 0, atMs = 0, error } = this.#failures.get(standbyId) ?? {};
    if (count > 1 && this.nowMs() - atMs < Math.min(waitMs.first * 5 ** (count - 2), waitMs.max)) throw error;
  }

  /** A failure counts only if the tasks were stopped for it. */
  async attempt(
    standbyId: string,
    work: () => Promise<unknown>,
    hasStopped = (): boolean => true,
  ): Promise<void> {
    const count = (this.#failures.get(standbyId)?.count ?? 0) + 1;
    await work().catch((error: unknown) => {
      if (hasStopped()) this.#failures.set(standbyId, { count, atMs: this.nowMs(), error });
      throw error;
    });
    this.#failures.delete(standbyId);
  }
}
