/**
 * A client that sends requests without pause and counts every one that failed: half of its connections are kept
 * alive, half are new for each request, spread over the addresses given.
 */
import { Agent, request } from 'node:http';

export interface LoadResult {
  sent: number;
  failed: number;
  /** Descriptions of the first few failures. */
  failures: string[];
  /** When each failed request had begun, by `performance.now()`. */
  failedAtMs: number[];
  /** How long the slowest failure kept its client waiting. */
  slowestFailureMs: number;
  slowestMs: number;
  /** The number of responses for each value of the demo's `version` field. */
  versions: Map<string, number>;
}

/** A grace period after the timeout, for reading a response that has already arrived. */
const lateReadMs = 100;

export class LoadClient {
  #running = true;
  readonly #result: LoadResult = {
    sent: 0,
    failed: 0,
    failures: [],
    failedAtMs: [],
    slowestFailureMs: 0,
    slowestMs: 0,
    versions: new Map(),
  };
  readonly #keepAlive = new Agent({ keepAlive: true, maxSockets: 64 });
  readonly #loops: Promise<void>[] = [];

  readonly #targets: { host: string; port: number }[];
  readonly #connections: number;
  readonly #pauseMs: number;
  readonly #kinds: 'half kept alive' | 'all new';

  constructor(
    targets: { host: string; port: number }[],
    connections = 8,
    /** The pause between two requests on one connection, so that the client does not use all of the CPU. */
    pauseMs = 1,
    kinds: 'half kept alive' | 'all new' = 'half kept alive',
  ) {
    this.#targets = targets;
    this.#connections = connections;
    this.#pauseMs = pauseMs;
    this.#kinds = kinds;
  }

  start(): this {
    for (let i = 0; i < this.#connections; i++) this.#loops.push(this.#loop(i));
    return this;
  }

  get sent(): number {
    return this.#result.sent;
  }

  async stop(): Promise<LoadResult> {
    this.#running = false;
    await Promise.all(this.#loops);
    this.#keepAlive.destroy();
    return this.#result;
  }

  async #loop(number: number): Promise<void> {
    const target = this.#targets[number % this.#targets.length]!;
    const kept =
      this.#kinds === 'half kept alive' && number % (this.#targets.length * 2) < this.#targets.length;
    while (this.#running) {
      await this.#one(target, kept);
      if (this.#pauseMs > 0) await new Promise((resolve) => setTimeout(resolve, this.#pauseMs));
    }
  }

  #one(target: { host: string; port: number }, kept: boolean): Promise<void> {
    return new Promise((resolve) => {
      const startedAtMs = performance.now();
      const fail = (why: string): void => {
        this.#result.failed++;
        this.#result.failedAtMs.push(startedAtMs);
        this.#result.slowestFailureMs = Math.max(
          this.#result.slowestFailureMs,
          performance.now() - startedAtMs,
        );
        if (this.#result.failures.length < 10) {
          this.#result.failures.push(
            `${new Date().toISOString()} ${kept ? 'kept-alive' : 'new'} ${target.host}: ${why}`,
          );
        }
        resolve();
      };
      this.#result.sent++;
      let late: NodeJS.Timeout | undefined;
      const call = request(
        {
          ...target,
          path: '/json',
          agent: kept ? this.#keepAlive : false,
          timeout: 5_000,
          headers: { accept: 'application/json' },
        },
        (response) => {
          let text = '';
          response.setEncoding('utf8');
          response.on('data', (chunk: string) => {
            text += chunk;
          });
          response.on('error', (error) => fail(error.message));
          response.on('end', () => {
            clearTimeout(late);
            if (response.statusCode !== 200) return fail(`status ${response.statusCode}`);
            const version = String((JSON.parse(text) as { version: unknown }).version);
            this.#result.slowestMs = Math.max(this.#result.slowestMs, performance.now() - startedAtMs);
            this.#result.versions.set(version, (this.#result.versions.get(version) ?? 0) + 1);
            resolve();
          });
        },
      );
      // On a busy machine, the timeout may mean only that this process was not scheduled. Read any response that has
      // arrived before failing.
      call.on('timeout', () => {
        late = setTimeout(() => call.destroy(new Error('no answer within 5 s')), lateReadMs);
      });
      call.on('error', (error) => fail(error.message));
      call.end();
    });
  }
}
