/** `/tasks`. */
import { findTask } from '#libs/docker-api';
import type { ClusterStore, NodeId } from '#libs/model';
import { Controller, Get, Inject, Param, Query } from '@nestjs/common';
import { SelfNode } from '../api/edge/self-node.js';
import { listAnswer } from '../api/edge/list-answer.js';
import { storeToken } from '../api/edge/providers.js';
import { selectTasks } from './task-filters.js';
import { presentTask } from './task.presenter.js';
import { Permission } from '../api/routing/index.js';

@Controller('tasks')
export class TasksController {
  readonly #self: SelfNode;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    self: SelfNode,
  ) {
    this.#self = self;
  }

  @Get()
  @Permission('viewer')
  list(@Query('filters') filters: string | undefined): unknown {
    const view = this.store.view();
    const self: NodeId | undefined = this.#self.idIn(view);
    const { candidates, matches } = selectTasks(view, filters, self);
    return listAnswer(candidates, { matches, present: (task) => presentTask(view, task) });
  }

  @Get(':id')
  @Permission('viewer')
  inspect(@Param('id') id: string): unknown {
    const view = this.store.view();
    return presentTask(view, findTask(view, id));
  }
}
