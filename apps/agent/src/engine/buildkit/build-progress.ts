/**
 * A build's progress for its client: steps ("vertexes") with their start, end and logs. All of it is kept until the
 * build ends, because a client may ask for it late.
 */
import { buildkit } from '#libs/rpc';
import { createHash } from 'node:crypto';
import { EventEmitter, once } from 'node:events';

type Vertex = buildkit.control.Vertex;
type VertexStatus = buildkit.control.VertexStatus;
type StatusResponse = buildkit.control.StatusResponse;

/** BuildKit's own limit for the log of one step. */
const logBytesMax = 2 * 1024 * 1024;

export class BuildProgress {
  readonly #nowMs: () => number;
  readonly #told: StatusResponse[] = [];
  readonly #news = new EventEmitter().setMaxListeners(0);
  #ended = false;
  #steps = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  now(): Date {
    return new Date(this.#nowMs());
  }

  step(name: string): ProgressStep {
    const digest = `sha256:${createHash('sha256')
      .update(`${++this.#steps} ${name}`)
      .digest('hex')}`;
    return new ProgressStep(this, { digest, name });
  }

  tell(news: Partial<StatusResponse>): void {
    if (this.#ended) return;
    this.#told.push({ vertexes: [], statuses: [], logs: [], warnings: [], ...news });
    this.#news.emit('news');
  }

  end(): void {
    this.#ended = true;
    this.#news.emit('news');
  }

  /** Streams all progress from the start of the build until it ends. */
  async *follow(signal: AbortSignal): AsyncGenerator<StatusResponse> {
    for (let at = 0; ; at++) {
      while (at === this.#told.length) {
        if (this.#ended) return;
        await once(this.#news, 'news', { signal });
      }
      yield this.#told[at] as StatusResponse;
    }
  }
}

export class ProgressStep {
  readonly #progress: BuildProgress;
  readonly #vertex: { digest: string; name: string };
  readonly #started: Date;
  readonly #statuses = new Map<string, VertexStatus>();
  #completed: Date | undefined;
  #isCached = false;
  #error = '';
  #logBytes = 0;

  constructor(progress: BuildProgress, vertex: { digest: string; name: string }) {
    this.#progress = progress;
    this.#vertex = vertex;
    this.#started = progress.now();
    this.#tell();
  }

  get digest(): string {
    return this.#vertex.digest;
  }

  #tell(): void {
    const vertex: Vertex = {
      ...this.#vertex,
      inputs: [],
      cached: this.#isCached,
      started: this.#started,
      completed: this.#completed,
      error: this.#error,
    };
    this.#progress.tell({ vertexes: [vertex] });
  }

  /** The step's result was in the cache. */
  cached(): void {
    this.#isCached = true;
  }

  log(text: string, stream: 'stdout' | 'stderr'): void {
    const bytes = Buffer.from(text);
    const left = logBytesMax - this.#logBytes;
    if (left <= 0) return;
    this.#logBytes += bytes.length;
    const clipped = `\n[output clipped, log limit ${logBytesMax / 1024 ** 2}MiB reached]\n`;
    const msg = bytes.length <= left ? bytes : Buffer.concat([bytes.subarray(0, left), Buffer.from(clipped)]);
    const timestamp = this.#progress.now();
    const number = stream === 'stdout' ? 1 : 2;
    this.#progress.tell({ logs: [{ vertex: this.#vertex.digest, timestamp, stream: number, msg }] });
  }

  /** Reports the progress of a part of the step. The part is shown as running until `isDone` is set. */
  status(id: string, at: { current?: number; total?: number; isDone?: boolean } = {}): void {
    const timestamp = this.#progress.now();
    const before = this.#statuses.get(id);
    const status: VertexStatus = {
      id,
      vertex: this.#vertex.digest,
      name: '',
      current: at.current ?? before?.current ?? 0,
      total: at.total ?? before?.total ?? 0,
      timestamp,
      started: before?.started ?? timestamp,
      completed: at.isDone === true ? timestamp : undefined,
    };
    this.#statuses.set(id, status);
    this.#progress.tell({ statuses: [status] });
  }

  end(error = ''): void {
    if (this.#completed !== undefined) return;
    for (const [id, { completed }] of this.#statuses)
      if (completed === undefined) this.status(id, { isDone: true });
    this.#completed = this.#progress.now();
    this.#error = error;
    this.#tell();
  }

  /** Runs `work`, then ends the step, with the error if `work` throws. */
  async during<Result>(work: () => Promise<Result>): Promise<Result> {
    try {
      const result = await work();
      this.end();
      return result;
    } catch (error) {
      this.end(error instanceof Error ? error.message : String(error));
      throw error;
    }
  }
}
