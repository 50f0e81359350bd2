/** Runs the log history's worker thread while it is in use. */
import { Worker } from 'node:worker_threads';
import type { HistoryCalls } from './history-worker.js';

export type Call = <Name extends keyof HistoryCalls>(
  name: Name,
  ...values: Parameters<HistoryCalls[Name]>
) => ReturnType<HistoryCalls[Name]>;

interface Reply {
  result?: unknown;
  error?: string;
}

export class HistoryThread {
  readonly #root: string;
  #running: { worker: Worker; call: Call } | undefined;
  #users = 0;

  constructor(root: string) {
    this.#root = root;
  }

  /** If the thread dies, this user's calls fail, and the next user gets a new thread. */
  async use<Result>(work: (call: Call) => Promise<Result>): Promise<Result> {
    this.#running ??= this.#start();
    this.#users++;
    try {
      return await work(this.#running.call);
    } finally {
      if (--this.#users === 0) this.stop();
    }
  }

  stop(): void {
    void this.#running?.worker.terminate();
    this.#running = undefined;
  }

  #start(): { worker: Worker; call: Call } {
    const worker = new Worker(new URL('./history-worker.js', import.meta.url), { workerData: this.#root });
    const waiting = new Map<number, (reply: Reply) => void>();
    let count = 0;
    let failure: string | undefined;
    worker.on('message', ({ id, ...reply }: Reply & { id: number }) => {
      waiting.get(id)?.(reply);
      waiting.delete(id);
    });
    worker.on('error', (error) => (failure = error.message));
    worker.on('exit', () => {
      failure ??= 'the agent is stopping';
      if (this.#running?.worker === worker) this.#running = undefined;
      for (const answer of waiting.values()) answer({ error: failure });
    });
    const call = (name: string, ...values: unknown[]): Promise<unknown> =>
      new Promise((resolve, reject) => {
        if (failure !== undefined) throw new Error(failure);
        waiting.set(++count, ({ result, error }) =>
          error === undefined ? resolve(result) : reject(new Error(error)),
        );
        worker.postMessage({ id: count, name, values });
      });
    return { worker, call: call as Call };
  }
}
