/**
 * Hands each assignment to the parts of the agent that act on it, and acknowledges its generation once all of them have
 * applied it. The leader relies on that before it stops a task: no part of this node may still send traffic there.
 */
import type { AssignmentKind } from '#libs/model';
import type { Log } from '#libs/log';
import type { AssignmentSet } from './assignment-set.js';

export interface Consumer {
  /** The consumer's name in log messages. */
  name: string;
  kinds: readonly AssignmentKind[];
  /** If it fails, the generation is still acknowledged, because updates on all nodes wait for that. */
  sendsNoTraffic?: true;
  /**
   * Called after every change to one of `kinds`, even while an earlier call is running. If it rejects, it is retried.
   */
  apply(set: AssignmentSet): void | Promise<void>;
}

export interface ConsumersOptions {
  set: AssignmentSet;
  /** Called in this order. */
  consumers: readonly Consumer[];
  applied(generation: number): void;
  log: Log;
  retryDelayMs?: number;
}

export class Consumers {
  readonly #options: ConsumersOptions;
  /** Each consumer's latest call, which resolves with whether it succeeded. */
  readonly #attempts = new Map<Consumer, Promise<boolean>>();
  readonly #failing = new Set<Consumer>();
  #retry: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: ConsumersOptions) {
    this.#options = options;
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#retry);
  }

  /** Resolves when the consumer has tried everything it was given so far. */
  async settled(consumer: Consumer): Promise<void> {
    await this.#attempts.get(consumer);
  }

  /** Call after each change of the set. */
  update(changed: ReadonlySet<AssignmentKind>): void {
    const { set, consumers, applied } = this.#options;
    const { generation } = set;
    for (const consumer of consumers) {
      if (this.#failing.delete(consumer) || consumer.kinds.some((kind) => changed.has(kind)))
        this.#call(consumer);
    }
    void Promise.all(this.#attempts.values()).then((outcomes) => {
      if (!outcomes.includes(false)) applied(generation);
    });
  }

  #call(consumer: Consumer): void {
    const { set, log, retryDelayMs = 1000 } = this.#options;
    const { generation } = set;
    const attempt: Promise<boolean> = Promise.resolve(consumer.apply(set)).then(
      () => true,
      (error: unknown) => {
        log('error', `cannot apply the leader's update to ${consumer.name}; retrying`, { generation, error });
        if (this.#isClosed || this.#attempts.get(consumer) !== attempt) return false;
        this.#failing.add(consumer);
        clearTimeout(this.#retry);
        this.#retry = setTimeout(() => this.update(new Set()), retryDelayMs);
        return consumer.sendsNoTraffic === true;
      },
    );
    this.#attempts.set(consumer, attempt);
  }
}
