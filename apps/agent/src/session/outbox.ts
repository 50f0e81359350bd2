/** Batches the statuses and events for the leader, and buffers them while there is no leader. */
import type { ClusterEvent, TaskId, TaskStatusReport } from '#libs/model';
import { json, type AgentBody } from './messages.js';

const reportsPerMessageMax = 500;
/** How long an intermediate task state waits to be superseded by the next one. Longer than most starts take. */
const stepWaitMs = 100;
/**
 * Task events are batched for this long, because each message costs work on the node and on the leader. Other events
 * are sent at once, because a script may read them right after the command that caused them.
 */
const taskEventWaitMs = 100;
const eventsKeptMax = 256;

export interface OutboxOptions {
  /** True while a leader is connected. */
  isOpen(): boolean;
  send(body: AgentBody): void;
}

export class Outbox {
  readonly #options: OutboxOptions;
  /** Newest report of each task that has not been sent in this session. */
  readonly #reports = new Map<TaskId, TaskStatusReport>();
  /** Events that have not been sent. Without a leader, only the newest are kept. */
  readonly #events: ClusterEvent[] = [];
  #flushScheduled = false;
  #eventTimer: NodeJS.Timeout | undefined;
  #stepTimer: NodeJS.Timeout | undefined;

  constructor(options: OutboxOptions) {
    this.#options = options;
  }

  /**
   * Sends the report together with the others from this turn of the event loop. An intermediate state (`isStep`) is
   * delayed briefly, because most tasks pass it before the report would be read.
   */
  report(report: TaskStatusReport, isStep: boolean): void {
    this.#reports.set(report.taskId, report);
    if (isStep) {
      this.#stepTimer ??= setTimeout(() => this.#flushReports(), stepWaitMs);
      return;
    }
    this.#scheduleFlush();
  }

  event(event: ClusterEvent): void {
    this.#events.push(event);
    const isOfTask = event.Actor.Attributes['com.docker.swarm.task.id'] !== undefined;
    if (this.#events.length >= eventsKeptMax) this.flushEvents();
    else if (isOfTask) this.#eventTimer ??= setTimeout(() => this.flushEvents(), taskEventWaitMs);
    else setImmediate(() => this.flushEvents());
    if (this.#events.length > eventsKeptMax) this.#events.shift();
  }

  /** Called when a session starts. Sends the statuses of all tasks, and the buffered events. */
  begin(statuses: readonly TaskStatusReport[]): void {
    for (const report of statuses) this.#reports.set(report.taskId, report);
    this.#flushReports();
    this.flushEvents();
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled || !this.#options.isOpen()) return;
    this.#flushScheduled = true;
    setImmediate(() => {
      this.#flushScheduled = false;
      this.#flushReports();
    });
  }

  #flushReports(): void {
    clearTimeout(this.#stepTimer);
    this.#stepTimer = undefined;
    if (!this.#options.isOpen()) return;
    const reports = [...this.#reports.values()].map(json);
    this.#reports.clear();
    for (let at = 0; at < reports.length; at += reportsPerMessageMax) {
      const part = reports.slice(at, at + reportsPerMessageMax);
      this.#options.send({ $case: 'statuses', statuses: { reports: part } });
    }
  }

  /** Sends the buffered events now, if a leader is connected. */
  flushEvents(): void {
    clearTimeout(this.#eventTimer);
    this.#eventTimer = undefined;
    if (!this.#options.isOpen()) return;
    const events = this.#events.splice(0);
    if (events.length > 0) this.#options.send({ $case: 'events', events: { events: events.map(json) } });
  }
}
