/** Logs of services and tasks, merged from their nodes. */
import { Module } from '@nestjs/common';
import { LogSearchController } from './log-search.controller.js';
import { LogsController } from './logs.controller.js';

@Module({ controllers: [LogsController, LogSearchController] })
export class LogsModule {}
