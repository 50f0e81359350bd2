/** Docker's task routes, and the paged list. */
import { Module } from '@nestjs/common';
import { TasksController } from './tasks.controller.js';
import { TaskListController } from './task-list.controller.js';

@Module({ controllers: [TasksController, TaskListController] })
export class TasksModule {}
