/** Counts each service's crashes, because the task history keeps only the last few. Pure. */
import {
  failureOf,
  formatSpan,
  isJob,
  wantedReplicas,
  type ClusterView,
  type FailureKind,
  type GatheredHealth,
  type RevisionId,
  type Service,
  type ServiceId,
  type Task,
} from '#libs/model';
import { aboutService, problem, type Identified } from '#libs/status';
import type { EventRecord } from '../../events/event-record.js';
import { moreMemory } from '../memory-advice.js';
import type { RestartsDto } from '../status.dto.js';

const hourMs = 3_600_000;
export const crashesKeptMs = 24 * hourMs;
/** A replica is in a crash loop after this many crashes within an hour. */
const loopCrashes = 3;
const recoveryMsMin = 60_000;
const crashKinds: readonly (FailureKind | undefined)[] = ['exit', 'out-of-memory', 'unhealthy'];

interface Counts {
  count: number;
  outOfMemory: number;
}

/** Crashes of one revision that are less than an hour apart. */
interface Series extends Counts {
  revisionId: RevisionId;
  firstAtMs: number;
  /** The times of each replica's last crashes. */
  slots: Map<string | number | undefined, number[]>;
  loopsUntilMs: number;
  lacksMemoryUntilMs: number;
}

interface History {
  hours: Map<number, Counts>;
  lastAtMs: number;
  series?: Series;
}

export class Crashes {
  readonly #services = new Map<ServiceId, History>();

  constructor(view: ClusterView) {
    const failed = [];
    for (const task of view.tasks.all()) if (task.status.state === 'failed') failed.push(task);
    for (const task of failed.sort((a, b) => a.status.atMs - b.status.atMs))
      this.note(view, task, task.status.atMs);
  }

  /** Call once for each task that fails. */
  note(view: ClusterView, task: Readonly<Task>, atMs: number): void {
    const service = view.services.get(task.serviceId);
    const kind = crashOf(view, task);
    if (service === undefined || kind === undefined) return;
    const history: History = this.#services.get(service.id) ?? { hours: new Map(), lastAtMs: atMs };
    this.#services.set(service.id, history);
    const hour = Math.floor(atMs / hourMs);
    history.hours.set(hour, withCrash(kind, history.hours.get(hour)));
    if (atMs - history.lastAtMs > hourMs || history.series?.revisionId !== service.revisionId)
      delete history.series;
    history.lastAtMs = atMs;
    if (task.revisionId !== service.revisionId) return;
    const series = (history.series ??= newSeries(task.revisionId, atMs));
    Object.assign(series, withCrash(kind, series));
    if (kind === 'out-of-memory') series.lacksMemoryUntilMs = atMs + hourMs;
    const slot = task.slot || task.nodeId;
    const times = [...(series.slots.get(slot) ?? []), atMs].slice(-loopCrashes);
    series.slots.set(slot, times);
    const spanMs = atMs - times[0]!;
    // The loop ends only when a replica has lived twice as long as it used to. Otherwise the report of a slow loop
    // would flap.
    if (times.length === loopCrashes && spanMs <= hourMs)
      series.loopsUntilMs = atMs + Math.max(recoveryMsMin, spanMs);
  }

  /** Recovers the counts of earlier leaders from the event history. */
  async inherit(view: ClusterView, hours: AsyncIterable<EventRecord[]>): Promise<void> {
    for await (const ofHour of hours) {
      const counted = new Map<ServiceId, Counts>();
      for (const { name, crash, atMs } of ofHour) {
        const service = view.serviceByName(name);
        if (crash === undefined || service === undefined || atMs < service.createdAtMs) continue;
        const history: History = this.#services.get(service.id) ?? { hours: new Map(), lastAtMs: atMs };
        this.#services.set(service.id, history);
        const [hour, counts] = [Math.floor(atMs / hourMs), withCrash(crash, counted.get(service.id))];
        counted.set(service.id, counts);
        // Take the maximum, because the events also include the crashes that are already counted.
        if (counts.count > (history.hours.get(hour)?.count ?? 0)) history.hours.set(hour, counts);
      }
    }
  }

  restarts(view: ClusterView, nowMs: number): RestartsDto[] {
    return this.#recent(view, nowMs).map(([service, { hours, lastAtMs }]) => {
      const sum = (field: keyof Counts) =>
        [...hours.values()].reduce((total, each) => total + each[field], 0);
      return {
        service: service.spec.Name,
        count: sum('count'),
        outOfMemory: sum('outOfMemory'),
        lastAt: new Date(lastAtMs).toISOString(),
      };
    });
  }

  findings(view: ClusterView, nowMs: number): Identified[] {
    return this.#recent(view, nowMs).flatMap(([service, { series }]) => {
      if (series?.revisionId !== service.revisionId || wantedReplicas(service) === 0) return [];
      const { count, outOfMemory, firstAtMs, loopsUntilMs, lacksMemoryUntilMs } = series;
      if (nowMs >= Math.max(loopsUntilMs, lacksMemoryUntilMs)) return [];
      const { Name: name } = service.spec;
      const when = `${times(count)} in the last ${formatSpan(Math.max(nowMs - firstAtMs, 2_000))}`;
      const memory = outOfMemory === 0 ? '' : `, ${times(outOfMemory)} because it ran out of memory`;
      const found = problem(
        count === outOfMemory
          ? `Service ${name} ran out of memory ${when}.`
          : `Service ${name} crashed ${when}${memory}.`,
        ...(outOfMemory > 0 ? [memoryCommand(view, service)] : []),
        `enxame logs ${name} --tail 20`,
      );
      const isPast = nowMs >= loopsUntilMs;
      return aboutService('tasks', name, { ...found, isPast });
    });
  }

  #recent(view: ClusterView, nowMs: number): [Readonly<Service>, History][] {
    const recent: [Readonly<Service>, History][] = [];
    for (const [id, history] of this.#services) {
      const service = view.services.get(id);
      for (const hour of history.hours.keys())
        if (hour * hourMs < nowMs - crashesKeptMs) history.hours.delete(hour);
      if (service === undefined || history.hours.size === 0) this.#services.delete(id);
      else recent.push([service, history]);
    }
    return recent;
  }
}

/** Undefined for the tasks of jobs, and for failures that the program did not cause. */
export function crashOf(view: ClusterView, task: Readonly<Task>): FailureKind | undefined {
  const [service, kind] = [view.services.get(task.serviceId), failureOf(task.status)?.kind];
  const isReplica = service !== undefined && !isJob(service.spec) && task.run === undefined;
  return isReplica && crashKinds.includes(kind) ? kind : undefined;
}

function withCrash(kind: FailureKind, { count = 0, outOfMemory = 0 }: Partial<Counts> = {}): Counts {
  return { count: count + 1, outOfMemory: outOfMemory + Number(kind === 'out-of-memory') };
}

/**
 * Finds running tasks in which the kernel has killed a process for lack of memory. Only their nodes know about that.
 */
export function killedProcesses(view: ClusterView, nodes: Iterable<GatheredHealth>): Identified[] {
  const counts = new Map<Readonly<Service>, number>();
  for (const { id, health } of nodes)
    for (const { taskId, count, agoMs } of health?.memoryKills ?? []) {
      const task = view.tasks.get(taskId);
      const service = view.services.get(task?.serviceId ?? '');
      if (service && task?.nodeId === id && task.status.state === 'running' && agoMs < hourMs)
        counts.set(service, (counts.get(service) ?? 0) + count);
    }
  return Array.from(counts, ([service, count]) => {
    const what = `Service ${service.spec.Name} ran out of memory ${times(count)}: the kernel killed a process, but the task kept running.`;
    return aboutService('tasks', service.spec.Name, {
      ...problem(what, memoryCommand(view, service)),
      isPast: true,
    });
  });
}

function newSeries(revisionId: RevisionId, firstAtMs: number): Series {
  return {
    revisionId,
    firstAtMs,
    count: 0,
    outOfMemory: 0,
    slots: new Map(),
    loopsUntilMs: 0,
    lacksMemoryUntilMs: 0,
  };
}

function memoryCommand(view: ClusterView, { spec }: Readonly<Service>): string {
  const { command, purpose } = moreMemory(view, spec.Name, spec.TaskTemplate);
  return `${command}   # ${purpose.toLowerCase()}`;
}

function times(count: number): string {
  return count === 1 ? 'once' : `${count} times`;
}
