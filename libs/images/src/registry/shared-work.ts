/** Deduplicates concurrent work. All callers receive its progress, and it is aborted when the last caller leaves. */
import { undivided, type FaultDomains } from '#libs/model';

interface Running<Result, Line> {
  result: Promise<Result>;
  listeners: Set<(line: Line) => void>;
  /** Progress for callers that join late: the newest line of each id. */
  lines: Map<string, Line>;
  waiting: number;
  abort: AbortController;
}

export class SharedWork<Result, Line extends { id?: string; status?: string }> {
  readonly #running = new Map<string, Running<Result, Line>>();
  readonly #kind: string;
  readonly #faults: FaultDomains;

  /** `kind` is the kind of the fault domain in which each piece of work runs. */
  constructor(kind: string, faults: FaultDomains = undivided) {
    this.#kind = kind;
    this.#faults = faults;
  }

  async run(
    key: string,
    caller: { listener: (line: Line) => void; signal?: AbortSignal },
    work: (emit: (line: Line) => void, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    caller.signal?.throwIfAborted();
    const shared = this.#join(key, work);
    for (const line of shared.lines.values()) caller.listener(line);
    shared.listeners.add(caller.listener);
    shared.waiting++;
    let leave: () => void = () => undefined;
    const left = new Promise<never>((_fulfil, reject) => {
      leave = () => reject(caller.signal?.reason);
      caller.signal?.addEventListener('abort', leave, { once: true });
    });
    try {
      return await Promise.race([shared.result, left]);
    } finally {
      caller.signal?.removeEventListener('abort', leave);
      shared.listeners.delete(caller.listener);
      // The last caller to leave aborts the work and waits for it, so that nothing keeps running afterwards.
      if (--shared.waiting === 0) {
        this.#end(key, shared, caller.signal?.reason);
        await shared.result.catch(() => undefined);
      }
    }
  }

  #join(
    key: string,
    work: (emit: (line: Line) => void, signal: AbortSignal) => Promise<Result>,
  ): Running<Result, Line> {
    const before = this.#running.get(key);
    if (before !== undefined) return before;
    const abort = new AbortController();
    const listeners = new Set<(line: Line) => void>();
    const lines = new Map<string, Line>();
    const emit = (line: Line): void => {
      lines.set(line.id ?? line.status ?? '', line);
      for (const listener of listeners) listener(line);
    };
    // Run the work in its own fault domain, so that a fault rejects all callers and not only the one that started it.
    const domain = { kind: this.#kind, name: key, faulted: (error: unknown) => abort.abort(error) };
    const result = this.#faults.contain(domain, () => work(emit, abort.signal));
    const shared = { result, listeners, lines, waiting: 0, abort };
    this.#running.set(key, shared);
    const forget = (): void => this.#forget(key, shared);
    result.then(forget, forget);
    return shared;
  }

  #forget(key: string, shared: Running<Result, Line>): void {
    if (this.#running.get(key) === shared) this.#running.delete(key);
  }

  #end(key: string, shared: Running<Result, Line>, reason: unknown): void {
    this.#forget(key, shared);
    shared.abort.abort(reason);
  }

  abortAll(reason: unknown): void {
    for (const shared of this.#running.values()) shared.abort.abort(reason);
  }
}

/**
 * Runs `work` for all items at once. The first failure aborts the others, and is thrown once they have all ended, so that
 * none of them still writes afterwards.
 */
export async function allOrAbort<Item>(
  items: readonly Item[],
  given: AbortSignal | undefined,
  work: (item: Item, index: number, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const abort = new AbortController();
  const signal = AbortSignal.any(given === undefined ? [abort.signal] : [abort.signal, given]);
  await Promise.all(
    items.map((item, i) => work(item, i, signal).catch((error: unknown) => abort.abort(error))),
  );
  signal.throwIfAborted();
}
