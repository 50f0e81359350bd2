/** Docker's `/tasks` routes. */
import { findTask } from '#libs/docker-api';
import type { ClusterStore } from '#libs/model';
import { Controller, Get, Inject, Param, Query } from '@nestjs/common';
import { SelfNode } from '../../api/edge/self-node.js';
import { listAnswer } from '../../api/edge/list-answer.js';
import { storeToken } from '../../api/edge/providers.js';
import { LoggedTasks } from './logged-tasks.js';
import { selectTasks } from './task-filters.js';
import { presentTask } from './task.presenter.js';
import {
  Caller,
  inScope,
  Permission,
  requireInScope,
  serviceOfTask,
  shownTo,
  type Access,
} from '../../api/routing/index.js';

@Controller('tasks')
export class TasksController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(SelfNode) private readonly self: SelfNode,
    @Inject(LoggedTasks) private readonly logged: LoggedTasks,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  list(@Caller() access: Access, @Query('filters') filters: string | undefined): unknown {
    const view = this.store.view();
    const { candidates, matches, upToDate } = selectTasks(view, filters, this.self.idIn(view));
    return listAnswer(candidates, {
      matches: (task) => matches(task) && inScope(access, serviceOfTask(view, task)),
      present: (task) => shownTo(access, presentTask(view, task, { forProgress: upToDate })),
    });
  }

  @Get(':id')
  @Permission('viewer', { scoped: true })
  inspect(@Caller() access: Access, @Param('id') id: string): unknown {
    const view = this.store.view();
    const deleted = view.tasks.get(id) === undefined ? this.logged.deleted(id) : undefined;
    const task = deleted?.task ?? findTask(view, id);
    requireInScope(access, 'service', deleted?.service ?? serviceOfTask(view, task));
    return shownTo(access, presentTask(view, task));
  }
}
