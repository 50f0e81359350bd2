/** Logs of services and tasks, merged from their nodes. */
import { Module } from '@nestjs/common';
import { TasksModule } from '../../objects/tasks/tasks.module.js';
import { LogSearchController } from './log-search.controller.js';
import { LogsController } from './logs.controller.js';

@Module({ imports: [TasksModule], controllers: [LogsController, LogSearchController] })
export class LogsModule {}
