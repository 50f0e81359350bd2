/** One node's part in a log search. A node that fails is reported, and never fails the search. */
import {
  describeError,
  logSearchPath,
  logTimeOf,
  type FoundLine,
  type LogBatch,
  type LoggedService,
  type LogSearch,
} from '#libs/model';
import { jsonLines } from '#libs/api-client';
import type { IncomingMessage } from 'node:http';

export interface NodeSearchOptions {
  search: LogSearch;
  startedAtMs: number;
  open(path: string): Promise<IncomingMessage>;
  report(reason: string): void;
  /** How long the node may stay silent, without even a keep-alive line, before it counts as failed. */
  silenceMsMax: number;
}

export class NodeSearch {
  readonly services = new Map<string, LoggedService>();
  readonly #options: NodeSearchOptions;
  #batches: AsyncGenerator<LogBatch, void> | undefined;
  #lastTime = '';
  #isReported = false;

  constructor(options: NodeSearchOptions) {
    this.#options = options;
  }

  /** Resolves when the node has listed its services, or has failed. */
  async open(): Promise<void> {
    this.#batches = this.#request(this.#options.search);
    for (let batch = await this.#next(); batch && !batch.services; ) batch = await this.#next();
  }

  async *past(): AsyncGenerator<FoundLine[], void> {
    for (let batch = await this.#next(); batch && !batch.caughtUp; batch = await this.#next())
      yield batch.lines ?? [];
  }

  /** Ends when the connection does. The next call continues after the last line. */
  async *live(): AsyncGenerator<FoundLine[], void> {
    const { tail, ...search } = this.#options.search;
    const start = tail === undefined ? search.after : logTimeOf(this.#options.startedAtMs);
    this.#batches ??= this.#request({ ...search, after: this.#lastTime || start });
    for (let batch = await this.#next(); batch; batch = await this.#next())
      if (batch.lines) yield batch.lines;
  }

  async #next(): Promise<LogBatch | undefined> {
    try {
      const batch = (await this.#batches?.next())?.value;
      if (!batch) return undefined;
      for (const service of batch.services ?? []) this.services.set(service.id, service);
      for (const { time } of batch.lines ?? []) if (time > this.#lastTime) this.#lastTime = time;
      if (batch.fault !== undefined) this.#report(batch.fault);
      if (batch.caughtUp) this.#isReported = false;
      return batch;
    } catch (error) {
      this.#batches = undefined;
      this.#report(describeError(error));
      return undefined;
    }
  }

  /** Reports once per outage. */
  #report(reason: string): void {
    if (!this.#isReported) this.#options.report(reason);
    this.#isReported = true;
  }

  async *#request(search: LogSearch): AsyncGenerator<LogBatch, void> {
    const { open, silenceMsMax } = this.#options;
    const answer = await open(`${logSearchPath}?${new URLSearchParams({ search: JSON.stringify(search) })}`);
    const watch = (): NodeJS.Timeout =>
      setTimeout(() => answer.destroy(new Error('it stopped answering')), silenceMsMax);
    let silence = watch();
    try {
      if (answer.statusCode !== 200) throw new Error(`it returned HTTP status ${answer.statusCode}`);
      for await (const batch of jsonLines<LogBatch>(answer)) {
        // Pause the timer: time spent waiting for a slow client does not count as the node's silence.
        clearTimeout(silence);
        yield batch;
        silence = watch();
      }
      throw new Error('it closed the connection');
    } finally {
      clearTimeout(silence);
      answer.destroy();
    }
  }
}
