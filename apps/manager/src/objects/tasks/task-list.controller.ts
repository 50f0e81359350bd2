import { handoverNoteOf, taskErrorOf } from '#libs/orchestrator';
import { findNode, findService, taskName } from '#libs/docker-api';
import {
  invalidArgument,
  isTerminal,
  isWanted,
  type ClusterStore,
  type ClusterView,
  type Task,
} from '#libs/model';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import {
  Caller,
  inScope,
  Operation,
  Permission,
  serviceOfTask,
  stackLabel,
  type Access,
} from '../../api/routing/index.js';
import { isAny, limitDefault, pageOf } from '../../api/routing/page.js';
import { TaskPageDto, TaskQueryDto, type TaskSummaryDto } from './task-list.dto.js';

@Controller('enxame/v1/tasks')
export class TaskListController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List tasks, ordered by ID', response: TaskPageDto })
  async listTasks(@Caller() access: Access, @Query() query: TaskQueryDto): Promise<TaskPageDto> {
    const view = this.store.view();
    const serviceId = query.service === undefined ? undefined : findService(view, query.service).id;
    const nodeId = query.node === undefined ? undefined : findNode(view, query.node, undefined).id;
    const candidates =
      (serviceId && view.tasksOfService(serviceId)) ??
      (nodeId && view.tasksOfNode(nodeId)) ??
      view.tasks.all();
    const search = query.search?.toLowerCase();
    const matches = (task: Readonly<Task>): boolean => {
      const service = serviceOfTask(view, task);
      return (
        inScope(access, service) &&
        isAny(query.stack, service.Labels?.[stackLabel]) &&
        isAny(nodeId, task.nodeId) &&
        isAny(query.state, task.status.state) &&
        isAny(query.desiredState, task.desiredState) &&
        isAny(query.ended, isTerminal(task.status.state)) &&
        (search === undefined || searchTextOf(view, task).includes(search))
      );
    };
    const present = (task: Readonly<Task>): TaskSummaryDto => summarize(view, task);
    const { offset, limit = limitDefault } = query;
    if (offset === undefined)
      return { ...(await pageOf(candidates, query, { matches, present })), position: view.index };
    // Sorting all tasks of a large cluster would block the manager.
    if ((serviceId ?? nodeId) === undefined)
      throw invalidArgument('the "offset" parameter requires "service" or "node"');
    const found = [...candidates].filter(matches).sort((a, b) => compareForPeople(view, a, b));
    return {
      items: found.slice(offset, offset + limit).map(present),
      total: found.length,
      position: view.index,
    };
  }
}

function searchTextOf(view: ClusterView, task: Readonly<Task>): string {
  const node = task.nodeId && view.nodes.get(task.nodeId)?.description.hostname;
  return `${taskName(view, task)} ${task.status.state} ${node ?? ''}`.toLowerCase();
}

function compareForPeople(view: ClusterView, a: Readonly<Task>, b: Readonly<Task>): number {
  const endedAtMs = ({ status }: Readonly<Task>): number =>
    isTerminal(status.state) ? status.atMs : Number.MAX_SAFE_INTEGER;
  return (
    endedAtMs(b) - endedAtMs(a) ||
    (a.serviceId === b.serviceId
      ? 0
      : serviceOfTask(view, a).Name.localeCompare(serviceOfTask(view, b).Name)) ||
    a.slot - b.slot ||
    a.createdAtMs - b.createdAtMs
  );
}

function summarize(view: ClusterView, task: Readonly<Task>): TaskSummaryDto {
  const { id, serviceId, nodeId, desiredState, status } = task;
  return {
    id,
    name: taskName(view, task),
    serviceId,
    nodeId,
    containerId: status.container?.id,
    image: view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Image,
    outdated: view.services.get(serviceId)?.revisionId !== task.revisionId,
    state: status.state,
    desiredState,
    error:
      taskErrorOf(view, task) ?? (isWanted(task) ? (task.waitsFor ?? handoverNoteOf(view, task)) : undefined),
    since: new Date(status.atMs).toISOString(),
  };
}
