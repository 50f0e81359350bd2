/** Installs the programs' uncaught error handlers in a test, except that the process never exits. */
import { describeError } from '#libs/model';
import { ProcessFaults } from './process-faults.js';

const events = ['uncaughtException', 'unhandledRejection'] as const;

export class LastResort {
  /** Faults that a domain owned, as `kind: message`. */
  readonly ended: string[] = [];
  /** Faults that would have ended the process. */
  readonly fatal: string[] = [];
  readonly faults = new ProcessFaults((error, { kind }) =>
    this.ended.push(`${kind}: ${describeError(error)}`),
  );
  #others: [(typeof events)[number], (...values: unknown[]) => void][] = [];
  readonly #take = (error: unknown): void => {
    if (!this.faults.take(error)) this.fatal.push(describeError(error));
  };

  /** Replaces the handlers of the test runner until `end`. */
  begin(): void {
    for (const event of events) {
      for (const listener of process.listeners(event as 'uncaughtException'))
        this.#others.push([event, listener as (...values: unknown[]) => void]);
      process.removeAllListeners(event);
      process.on(event, this.#take);
    }
  }

  end(): void {
    for (const event of events) process.off(event, this.#take);
    for (const [event, listener] of this.#others.splice(0)) process.on(event, listener);
  }
}
