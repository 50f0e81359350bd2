/** On the leader: asks the nodes for stats, sums their reports and records the history. */
import {
  invalidArgument,
  statsPeriodMs,
  type ClusterStore,
  type ClusterView,
  type NodeId,
  type ServiceId,
  type StatsReport,
  type StatsRequestItem,
  type Usage,
} from '#libs/model';
import type { Telemetry } from '#libs/telemetry';
import type { Clock } from '../../timing/clock.js';
import type { ItemKind } from '../../cluster/sessions/index.js';
import { CurrentUsage, type Subject } from './current-usage.js';
import type { TrafficFeed } from './traffic-feed.js';
import { TrafficRates, type Rates, type ServiceRates } from './traffic-rates.js';

/** In a cluster with more tasks than this per period, nodes report less often, so that the leader's work stays bounded. */
const tasksPerPeriodMax = 200_000;
const missedReportsMax = 3;
/** Tasks are reported for this long after someone last asked for them. */
export const watchMs = 5 * 60_000;
const watchedServicesMax = 100;
/** Far above any real value, and low enough that one node's wrong value cannot make the sums inexact. */
const usageMax = 2 ** 46;

export interface StatsCollectorOptions {
  store: Pick<ClusterStore, 'view'>;
  telemetry: Pick<Telemetry, 'recordUsage'>;
  traffic: Pick<TrafficFeed, 'subscribe' | 'latestReports'>;
  clock: Clock;
  /** Called with every valid report. */
  onReport?(nodeId: NodeId, report: StatsReport): void;
}

export class StatsCollector {
  readonly #options: StatsCollectorOptions;
  #current = new CurrentUsage();
  #rates: TrafficRates;
  /** When each service's tasks were last asked for, oldest first. */
  readonly #watched = new Map<ServiceId, number>();
  #requestChanged: (() => void) | undefined;
  #timer: NodeJS.Timeout | undefined;

  readonly itemKind: ItemKind = {
    kind: 'stats/request',
    ids: () => ['request'],
    build: (view): StatsRequestItem => ({
      kind: 'stats/request',
      id: 'request',
      periodMs: periodOf(view),
      watched: [...this.#watched.keys()].sort(),
    }),
    watch: (rebuild) => {
      this.#requestChanged = () => rebuild('request');
      return () => (this.#requestChanged = undefined);
    },
  };

  constructor(options: StatsCollectorOptions) {
    this.#options = options;
    this.#rates = new TrafficRates(options.clock.nowMs());
    options.traffic.subscribe((_nodeId, report) => this.#rates.add(report));
  }

  start(): void {
    this.#rates = new TrafficRates(this.#options.clock.nowMs());
    this.#scheduleTick();
  }

  /** Ticks in the middle of each step of the history, so that a late timer neither skips a step nor hits one twice. */
  #scheduleTick(): void {
    const untilMiddleMs = statsPeriodMs - ((this.#options.clock.nowMs() + statsPeriodMs / 2) % statsPeriodMs);
    this.#timer = setTimeout(
      () => {
        this.tick();
        this.#scheduleTick();
      },
      untilMiddleMs < 100 ? untilMiddleMs + statsPeriodMs : untilMiddleMs,
    );
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#current = new CurrentUsage();
    this.#watched.clear();
  }

  tick(): void {
    const { store, telemetry, traffic, clock } = this.#options;
    const nowMs = clock.nowMs();
    this.#current.expire(nowMs - missedReportsMax * periodOf(store.view()));
    telemetry.recordUsage(nowMs, this.#current.all());
    const exists = (id: ServiceId): boolean => store.view().services.get(id) !== undefined;
    telemetry.recordUsage(nowMs, this.#rates.endStep(traffic.latestReports(), nowMs, exists));
    for (const [id, atMs] of this.#watched) if (nowMs - atMs > watchMs) this.#watched.delete(id);
    this.#requestChanged?.();
  }

  receive(nodeId: NodeId, bytes: Buffer): void {
    const { store, clock } = this.#options;
    const report = decodeReport(bytes, nodeId, store.view());
    this.#current.set(nodeId, report, clock.nowMs());
    this.#options.onReport?.(nodeId, report);
  }

  current(subject: Subject, id: string): Readonly<Usage> | undefined {
    return this.#current.of(subject, id);
  }

  serviceTraffic(id: ServiceId): ServiceRates | undefined {
    const { traffic, clock } = this.#options;
    return this.#rates.ofService(id, traffic.latestReports(), clock.nowMs());
  }

  clusterTraffic(): Rates {
    const { traffic, clock } = this.#options;
    return this.#rates.ofCluster(traffic.latestReports(), clock.nowMs());
  }

  /** Asks the nodes to report the service's individual tasks. Returns true if they were not already doing so. */
  watch(id: ServiceId): boolean {
    const isNew = !this.#watched.delete(id);
    this.#watched.set(id, this.#options.clock.nowMs());
    const [oldest] = this.#watched.keys();
    if (this.#watched.size > watchedServicesMax) this.#watched.delete(oldest!);
    if (isNew) this.#requestChanged?.();
    return isNew;
  }
}

function periodOf({ taskCounts }: ClusterView): number {
  return Math.max(1, Math.ceil(taskCounts.running / tasksPerPeriodMax)) * statsPeriodMs;
}

function isUsage(value: unknown): value is Usage {
  return (
    Array.isArray(value) &&
    value.length === 4 &&
    value.every((part) => Number.isInteger(part) && part >= 0 && part < usageMax)
  );
}

/** Keeps only well-formed entries for services that exist and for the node's own tasks. */
function decodeReport(bytes: Buffer, nodeId: NodeId, view: ClusterView): StatsReport {
  let value: Partial<Record<keyof StatsReport, unknown>> | null;
  try {
    value = JSON.parse(bytes.toString('utf8')) as typeof value;
  } catch {
    throw invalidArgument(`node ${nodeId} sent a stats report that is not valid JSON`);
  }
  if (!isUsage(value?.node))
    throw invalidArgument(
      `node ${nodeId} sent a stats report without valid figures for its own resource use`,
    );
  const entries = (list: unknown, isAllowed: (id: string) => boolean): Record<string, Usage> =>
    Object.fromEntries(Object.entries(list ?? {}).filter(([id, usage]) => isUsage(usage) && isAllowed(id)));
  return {
    node: value.node,
    services: entries(value.services, (id) => view.services.get(id) !== undefined),
    tasks: entries(value.tasks, (id) => view.tasks.get(id)?.nodeId === nodeId),
  };
}
