import { findNode, findService, taskName } from '#libs/docker-api';
import type { ClusterStore, ClusterView, Task } from '#libs/model';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { storeToken } from '../api/edge/providers.js';
import {
  Caller,
  inScope,
  Operation,
  Permission,
  serviceOfTask,
  stackLabel,
  type Access,
} from '../api/routing/index.js';
import { isAny, pageOf } from '../api/routing/page.js';
import { TaskPageDto, TaskQueryDto, type TaskSummaryDto } from './task-list.dto.js';

@Controller('enxame/v1/tasks')
export class TaskListController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List tasks, ordered by id', response: TaskPageDto })
  async listTasks(@Caller() access: Access, @Query() query: TaskQueryDto): Promise<TaskPageDto> {
    const view = this.store.view();
    const serviceId = query.service === undefined ? undefined : findService(view, query.service).id;
    const nodeId = query.node === undefined ? undefined : findNode(view, query.node, undefined).id;
    const candidates =
      (serviceId && view.tasksOfService(serviceId)) ??
      (nodeId && view.tasksOfNode(nodeId)) ??
      view.tasks.all();
    const page = await pageOf(candidates, query, {
      matches: (task) => {
        const service = serviceOfTask(view, task);
        return (
          inScope(access, service) &&
          isAny(query.stack, service.Labels?.[stackLabel]) &&
          isAny(nodeId, task.nodeId) &&
          isAny(query.state, task.status.state) &&
          isAny(query.desiredState, task.desiredState)
        );
      },
      present: (task) => summarize(view, task),
    });
    return { ...page, position: view.index };
  }
}

function summarize(view: ClusterView, task: Readonly<Task>): TaskSummaryDto {
  const { id, serviceId, nodeId, desiredState, status } = task;
  return {
    id,
    name: taskName(view, task),
    serviceId,
    nodeId,
    image: view.revisions.get(task.revisionId)?.taskTemplate.ContainerSpec?.Image,
    state: status.state,
    desiredState,
    error: status.error,
    since: new Date(status.atMs).toISOString(),
  };
}
