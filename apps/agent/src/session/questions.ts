/** Queries that are waiting for the leader's answer. */
import type { session } from '#libs/rpc';

type Answer =
  | session.ImageLocations
  | session.ImageAccess
  | session.ImageCleanup
  | session.NetworkAnswer
  | session.PortsAnswer
  | session.LeaseMessage;

const answerWaitMs = 3_000;

export class Questions {
  readonly #waiting = new Map<number, (answer: Answer | undefined) => void>();
  #next = 1;

  /** Resolves with undefined if no answer arrives in time. `send` must send the query with the given ID. */
  async ask<T extends Answer>(
    send: (queryId: number) => void,
    waitMs = answerWaitMs,
  ): Promise<T | undefined> {
    const queryId = this.#next++;
    const answer = new Promise<Answer | undefined>((resolve) => this.#waiting.set(queryId, resolve));
    const timer = setTimeout(() => this.#waiting.get(queryId)?.(undefined), waitMs);
    send(queryId);
    const found = await answer;
    clearTimeout(timer);
    this.#waiting.delete(queryId);
    return found as T | undefined;
  }

  answered(answer: Answer): void {
    this.#waiting.get(answer.queryId)?.(answer);
  }

  /** Resolves all pending queries with undefined. Called when the leader is gone. */
  abandon(): void {
    for (const answer of this.#waiting.values()) answer(undefined);
  }
}
