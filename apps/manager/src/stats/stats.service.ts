/** Answers questions about usage on the leader, which is where the nodes report. */
import { findNode, findService, findTask } from '#libs/docker-api';
import { EnxameError, invalidArgument, taskNameOf, type Node, type ServiceId, type Usage } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import { SelfNode } from '../api/edge/self-node.js';
import { inScope, rootAccess, serviceOfTask, type Named } from '../api/routing/index.js';
import { pageOf } from '../api/routing/page.js';
import type { Subject } from './current-usage.js';
import type { StatsDto, StatsPageDto, StatsQueryDto, UsageDto } from './stats.dto.js';

/** Nodes answer a new watch at once, with their last measurement. */
const firstReportWait = { pollMs: 50, pollsMax: 20 };

type Row = Pick<StatsDto, 'id' | 'name'>;

@Injectable()
export class StatsService {
  constructor(
    @Inject(dependenciesToken) private readonly deps: ApiDependencies,
    @Inject(SelfNode) private readonly self: SelfNode,
  ) {}

  isSelf({ id }: Readonly<Node>): boolean {
    return id === this.self.idIn(this.deps.store.view());
  }

  async page(query: StatsQueryDto): Promise<StatsPageDto> {
    const { stats, telemetry, clock } = this.deps;
    if (query.history !== undefined && query.id === undefined)
      throw invalidArgument('history needs id: it is returned for one node, service or task at a time');
    const subject = (query.of ?? 'services').slice(0, -1) as Subject;
    const page = await pageOf(await this.#rows(subject, query), query, {
      matches: () => true,
      present: (row): StatsDto => {
        const usage = stats.current(subject, row.id);
        return usage === undefined ? row : { ...row, current: presentUsage(usage) };
      },
    });
    const [item] = page.items;
    if (query.history !== undefined && item !== undefined) {
      const points = await telemetry.usageHistory(`${subject}/${item.id}`, query.history, clock.nowMs());
      item.history = points.map(({ atMs, usage }) => ({
        time: new Date(atMs).toISOString(),
        ...presentUsage(usage),
      }));
    }
    return { ...page, redisProblem: telemetry.health().problem };
  }

  async #rows(subject: Subject, { id, service, stack }: StatsQueryDto): Promise<Row[]> {
    const view = this.deps.store.view();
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
    if (service === undefined) throw invalidArgument('listing tasks needs service or id');
    const { id: serviceId, spec } = findService(view, service);
    requireVisible(spec, 'service', service);
    const running = view.tasksOfService(serviceId).filter(({ status }) => status.state === 'running');
    return this.#watched(
      serviceId,
      running.map((task) => ({ id: task.id, name: taskNameOf(spec.Name, task) })),
    );
  }

  async #watched(serviceId: ServiceId, tasks: Row[]): Promise<Row[]> {
    const { stats } = this.deps;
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
