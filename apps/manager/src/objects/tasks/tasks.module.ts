/** Docker's task routes, and the paged list. */
import { Module } from '@nestjs/common';
import { LoggedTasks } from './logged-tasks.js';
import { TasksController } from './tasks.controller.js';
import { TaskListController } from './task-list.controller.js';

@Module({
  controllers: [TasksController, TaskListController],
  providers: [LoggedTasks],
  exports: [LoggedTasks],
})
export class TasksModule {}
