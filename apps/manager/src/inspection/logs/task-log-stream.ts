/**
 * Merges the logs of many tasks into one stream, in time order. Each task's log comes from the node that has its
 * container. If a node is unreachable, a note replaces its lines, and the other nodes are not affected.
 */
import { Demultiplexer, multiplexFrame, taskName } from '#libs/docker-api';
import {
  EnxameError,
  isEnxameError,
  type ClusterView,
  type NodeId,
  type Task,
  type TaskId,
} from '#libs/model';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EngineClient } from '../../api/engine/engine-client.js';
import { LineMerge } from './line-merge.js';
import { detailsOf, noteLine, withDetails, withoutTime } from './log-lines.js';
import { LogPosition } from './log-position.js';

/** When following, a line waits this long for an earlier line from another task. */
const followPatienceMs = 100;
/**
 * The delay between attempts to reconnect to a node while following. A killed agent is back within one or two seconds.
 */
const retryMs = 500;
const failuresBeforeNote = 20;

/** A log line of a task that has no terminal. */
interface TaskLine {
  at: string;
  task: Readonly<Task>;
  stream: 0 | 1 | 2;
  /** Starts with the line's timestamp. */
  data: Buffer;
}

type LineSource = ReturnType<LineMerge<TaskLine>['open']>;

interface LogOfTask {
  task: Readonly<Task>;
  nodeId: NodeId;
  containerId: string;
  name: string;
  /** True if the task appeared after following began, so all of its lines are new. */
  isLate: boolean;
}

export interface LogStreamOptions {
  /** The query for the nodes: `follow`, `tail`, `since`, `until`, `stdout`, `stderr`, `timestamps`. */
  query: URLSearchParams;
  follow: boolean;
  details: boolean;
  timestamps: boolean;
  tty: boolean;
  signal: AbortSignal;
  nowMs(): number;
  /** Whether the cluster still knows the task. */
  isKnown(id: TaskId): boolean;
  /** Called before the first line whose details name the task. */
  onNamed(task: Readonly<Task>): void;
}

export class TaskLogStream {
  readonly #client: EngineClient;
  readonly #output: Writable;
  readonly #options: LogStreamOptions;
  readonly #seen = new Set<TaskId>();
  readonly #named = new WeakSet<Readonly<Task>>();
  readonly #running = new Set<Promise<void>>();
  /** Undefined for a terminal, whose output has no timestamped lines and is passed on as it arrives. */
  readonly #merge: LineMerge<TaskLine> | undefined;
  #isStarted = false;

  constructor(client: EngineClient, output: Writable, options: LogStreamOptions) {
    this.#client = client;
    this.#output = output;
    this.#options = options;
    if (options.tty) return;
    options.query.set('timestamps', '1');
    if (options.details) options.query.set('details', '1');
    this.#merge = new LineMerge<TaskLine>({
      write: (line) => this.#writeLine(line),
      nowMs: () => performance.now(),
      ...(options.follow ? { patienceMs: followPatienceMs } : {}),
    });
  }

  /** Starts the log of a task that has a container and was not seen before. */
  add(view: ClusterView, task: Readonly<Task>): void {
    const containerId = task.status.container?.id;
    if (containerId === undefined || task.nodeId === undefined || this.#seen.has(task.id)) return;
    this.#seen.add(task.id);
    const name = taskName(view, task);
    const source = this.#merge?.open();
    const log = { task, nodeId: task.nodeId, containerId, name, isLate: this.#isStarted };
    const run: Promise<void> = this.#copy(log, source).finally(() => {
      source?.end();
      this.#running.delete(run);
    });
    this.#running.add(run);
  }

  /** Call once all initial tasks have been added. */
  start(): void {
    this.#isStarted = true;
    this.#merge?.start();
  }

  async finished(): Promise<void> {
    while (this.#running.size > 0) await Promise.all(this.#running);
    await this.#merge?.finished();
  }

  /** When following, resumes the log once its node is back, because containers keep running when an agent restarts. */
  async #copy(of: LogOfTask, source: LineSource | undefined): Promise<void> {
    const { signal, follow } = this.#options;
    const position = new LogPosition();
    for (let failures = 0; ; ) {
      try {
        await this.#copyOnce(of, source, position, () => (failures = 0));
        return;
      } catch (error) {
        if (signal.aborted) return;
        failures++;
        // `source` is undefined for a task with a terminal. Its log is read without timestamps, so it cannot be
        // resumed.
        const willRetry =
          follow &&
          source !== undefined &&
          this.#options.isKnown(of.task.id) &&
          !(isEnxameError(error) && error.code === 'not-implemented');
        if (!willRetry || failures === failuresBeforeNote) await this.#note(of, source, error);
        if (!willRetry) return;
      }
      await sleep(retryMs, undefined, { signal }).catch(() => undefined);
    }
  }

  async #copyOnce(
    { task, nodeId, containerId, isLate }: LogOfTask,
    source: LineSource | undefined,
    position: LogPosition,
    onOpen: () => void,
  ): Promise<void> {
    const { signal, query, follow } = this.#options;
    const wanted = position.continued(query);
    if (isLate) wanted.delete('tail');
    // The container may be created and not started yet.
    if (follow) wanted.set('awaitStart', '1');
    const answer = await this.#client.open(nodeId, `/containers/${containerId}/logs?${wanted}`, signal);
    if (answer.statusCode !== 200) {
      answer.resume();
      // The container is gone, and its log with it.
      if (answer.statusCode === 404) return;
      throw answer.statusCode === 501
        ? new EnxameError('not-implemented', 'configured logging driver does not support reading')
        : new EnxameError('unavailable', `the node returned HTTP status ${answer.statusCode}`);
    }
    onOpen();
    await (source ? copyLines(task, answer, source, position) : this.#copyTerminal(answer));
  }

  async #note({ task, name }: LogOfTask, source: LineSource | undefined, error: unknown): Promise<void> {
    const why = error instanceof Error ? error.message : String(error);
    const details = this.#options.details && source !== undefined ? ' ' : '';
    const text = `${details}enxame: the log of ${name} is not available: ${why}`;
    const note = noteLine(text, this.#options.nowMs());
    await (source ? source.add(lineOf(task, 2, note)) : this.#write(withoutTime(note))).catch(
      () => undefined,
    );
  }

  async #copyTerminal(answer: IncomingMessage): Promise<void> {
    for await (const chunk of answer as AsyncIterable<Buffer>) await this.#write(chunk);
  }

  #writeLine({ task, stream, data }: TaskLine): Promise<void> {
    const { details, timestamps, onNamed } = this.#options;
    if (details && !this.#named.has(task)) {
      this.#named.add(task);
      onNamed(task);
    }
    const line = details
      ? withDetails(data, detailsOf(task), timestamps)
      : timestamps
        ? data
        : withoutTime(data);
    return this.#write(multiplexFrame(stream, line));
  }

  async #write(data: Buffer): Promise<void> {
    if (this.#output.destroyed || this.#output.writableEnded) return;
    if (!this.#output.write(data)) await once(this.#output, 'drain', { signal: this.#options.signal });
  }
}

async function copyLines(
  task: Readonly<Task>,
  answer: IncomingMessage,
  source: LineSource,
  position: LogPosition,
): Promise<void> {
  const frames = new Demultiplexer();
  for await (const chunk of answer as AsyncIterable<Buffer>) {
    for (const { stream, data } of frames.push(chunk)) {
      const line = lineOf(task, stream, data);
      if (position.take(line.at)) await source.add(line);
    }
  }
}

function lineOf(task: Readonly<Task>, stream: 0 | 1 | 2, data: Buffer): TaskLine {
  return { at: data.toString('latin1', 0, Math.max(0, data.indexOf(0x20))), task, stream, data };
}
