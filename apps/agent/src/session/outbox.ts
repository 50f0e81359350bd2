/** Statuses and events on their way to the leader: sent together, and kept while there is none. */
import type { ClusterEvent, TaskId, TaskStatusReport } from '#libs/model';
import { json, type AgentBody } from './messages.js';

const reportsPerMessageMax = 500;
/** How long a step on a task's way may wait for the next one, told in its place: longer than most starts take. */
const stepWaitMs = 100;
/**
 * Events of tasks wait this long for others, because each message costs work on the node and on the leader. Other events do not wait:
 * a script may read them right after the command that caused them.
 */
const taskEventWaitMs = 100;
const eventsKeptMax = 256;

export interface OutboxOptions {
  /** A leader listens. */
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
   * Sent in this turn of the event loop, together with what else is reported in it; but steps that nobody waits for
   * wait a little themselves: most tasks are past them before their news would have been read.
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

  /** A session has begun: it is told the statuses of all tasks, and what happened meanwhile. */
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

  /** Sends the waiting events now, if a leader listens. */
  flushEvents(): void {
    clearTimeout(this.#eventTimer);
    this.#eventTimer = undefined;
    if (!this.#options.isOpen()) return;
    const events = this.#events.splice(0);
    if (events.length > 0) this.#options.send({ $case: 'events', events: { events: events.map(json) } });
  }
}
