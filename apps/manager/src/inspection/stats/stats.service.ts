/** Answers questions about usage on the leader, which is where the nodes report. */
import { findNode, findService, findTask } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  noUsage,
  taskNameOf,
  type ServiceId,
  type Usage,
  type ClusterStore,
} from '#libs/model';
import type { HistoryRange, Telemetry } from '#libs/telemetry';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  clockToken,
  statsToken,
  storeToken,
  telemetryToken,
  type LiveStats,
} from '../../api/edge/providers.js';
import { SelfNode } from '../../api/edge/self-node.js';
import { inScope, rootAccess, serviceOfTask, type Named } from '../../api/routing/index.js';
import { pageOf } from '../../api/routing/page.js';
import type { Clock } from '../../timing/clock.js';
import type { Subject } from './current-usage.js';
import type {
  DiskPointDto,
  StatsDto,
  StatsPageDto,
  StatsQueryDto,
  RatesPointDto,
  TrafficDto,
  UsageDto,
} from './stats.dto.js';
import { parts, ratesOfPoint, trafficSubject, type Rates } from './traffic-rates.js';

/** Nodes answer a new watch at once, with their last measurement. */
const firstReportWait = { pollMs: 50, pollsMax: 20 };
/** Only this many of a service's routes, and of its revisions, are returned with their history. */
const partHistoriesMax = 20;

type Row = Pick<StatsDto, 'id' | 'name'>;

@Injectable()
export class StatsService {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(telemetryToken) private readonly telemetry: Telemetry,
    @Inject(statsToken) private readonly stats: LiveStats,
    @Inject(SelfNode) private readonly self: SelfNode,
  ) {}

  async page(query: StatsQueryDto): Promise<StatsPageDto> {
    const { stats, telemetry, clock } = this;
    if (query.of === 'cluster') return this.#clusterPage(query.history);
    if (query.history !== undefined && query.id === undefined)
      throw invalidArgument(
        'the "history" parameter requires "id": history is available for one node, service or task at a time',
      );
    const subject = (query.of ?? 'services').slice(0, -1) as Subject;
    const page = await pageOf(await this.#rows(subject, query), query, {
      matches: () => true,
      present: (row): StatsDto => {
        const usage = stats.current(subject, row.id);
        const traffic = subject === 'service' ? this.#trafficOf(row.id as ServiceId) : undefined;
        return { ...row, ...(usage && { current: presentUsage(usage) }), ...(traffic && { traffic }) };
      },
    });
    const [item] = page.items;
    if (query.history !== undefined && item !== undefined) {
      const points = await telemetry.usageHistory(`${subject}/${item.id}`, query.history, clock.nowMs());
      item.history = points.map(({ atMs, usage }) => ({
        time: new Date(atMs).toISOString(),
        ...presentUsage(usage),
      }));
      if (subject === 'node') item.diskHistory = await this.#diskHistory(item.id, query.history);
      if (subject === 'service') await this.#addTrafficHistory(item, query.history);
    }
    return { ...page, redisProblem: telemetry.health().problem };
  }

  async #diskHistory(nodeId: string, range: HistoryRange): Promise<DiskPointDto[]> {
    const { telemetry, clock } = this;
    const points = await telemetry.usageHistory(`disk/${nodeId}`, range, clock.nowMs());
    return points.map(({ atMs, usage: [bytes, freeBytes] }) => ({
      time: new Date(atMs).toISOString(),
      bytes,
      freeBytes,
    }));
  }

  async #clusterPage(range: HistoryRange | undefined): Promise<StatsPageDto> {
    const { stats, telemetry } = this;
    const traffic: TrafficDto = { ...stats.clusterTraffic(), routes: [], revisions: [] };
    if (range !== undefined) traffic.history = await this.#ratesHistory(range, 'cluster');
    return { items: [{ id: 'cluster', name: 'cluster', traffic }], redisProblem: telemetry.health().problem };
  }

  #trafficOf(id: ServiceId): TrafficDto | undefined {
    const rates = this.stats.serviceTraffic(id);
    const named = (all: Map<string, Rates>) => Array.from(all, ([name, each]) => ({ name, ...each }));
    return rates && { ...rates.total, routes: named(rates.routes), revisions: named(rates.revisions) };
  }

  async #addTrafficHistory(item: StatsDto, range: HistoryRange): Promise<void> {
    const history = await this.#ratesHistory(range, item.id);
    // Redis may have the history of a service that has had no request under this leader.
    if (history.length > 0) item.traffic ??= { ...ratesOfPoint(noUsage()), routes: [], revisions: [] };
    if (item.traffic === undefined) return;
    item.traffic.history = history;
    for (const part of parts)
      for (const each of item.traffic[part].slice(0, partHistoriesMax))
        each.history = await this.#ratesHistory(range, item.id, part, each.name);
  }

  async #ratesHistory(range: HistoryRange, ...path: string[]): Promise<RatesPointDto[]> {
    const { telemetry, clock } = this;
    const points = await telemetry.usageHistory(trafficSubject(...path), range, clock.nowMs());
    return points.map(({ atMs, usage }) => ({ time: new Date(atMs).toISOString(), ...ratesOfPoint(usage) }));
  }

  async #rows(subject: Subject, { id, service, stack }: StatsQueryDto): Promise<Row[]> {
    const view = this.store.view();
    const isVisible = (spec: Named): boolean => inScope({ ...rootAccess(), stacks: stack }, spec);
    const requireVisible = (spec: Named, noun: string, reference: string): void => {
      if (!isVisible(spec)) throw new EnxameError('not-found', `${noun} ${reference} not found`);
    };
    if (subject === 'node') {
      const nodes = id === undefined ? view.nodes.all() : [findNode(view, id, this.self.idIn(view))];
      return Array.from(nodes, (node) => ({ id: node.id, name: node.description.hostname }));
    }
    if (subject === 'service') {
      const services = id === undefined ? [...view.services.all()] : [findService(view, id)];
      if (id !== undefined) requireVisible(services[0]!.spec, 'service', id);
      return services
        .filter(({ spec }) => isVisible(spec))
        .map((each) => ({ id: each.id, name: each.spec.Name }));
    }
    if (id !== undefined) {
      const task = findTask(view, id);
      const owner = serviceOfTask(view, task);
      requireVisible(owner, 'task', id);
      return this.#watched(task.serviceId, [{ id: task.id, name: taskNameOf(owner.Name, task) }]);
    }
    if (service === undefined)
      throw invalidArgument('listing task statistics requires the "service" or "id" parameter');
    const { id: serviceId, spec } = findService(view, service);
    requireVisible(spec, 'service', service);
    const running = view.tasksOfService(serviceId).filter(({ status }) => status.state === 'running');
    return this.#watched(
      serviceId,
      running.map((task) => ({ id: task.id, name: taskNameOf(spec.Name, task) })),
    );
  }

  async #watched(serviceId: ServiceId, tasks: Row[]): Promise<Row[]> {
    const { stats } = this;
    const isNew = stats.watch(serviceId);
    const isMissing = ({ id }: Row): boolean => stats.current('task', id) === undefined;
    for (let poll = 0; isNew && poll < firstReportWait.pollsMax && tasks.some(isMissing); poll++)
      await sleep(firstReportWait.pollMs);
    return tasks;
  }
}

function presentUsage([millicores, memoryBytes, received, sent]: Readonly<Usage>): UsageDto {
  return { cpus: millicores / 1000, memoryBytes, receivedBytesPerSecond: received, sentBytesPerSecond: sent };
}
