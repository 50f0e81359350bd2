/** Docker's task routes. */
import { Module } from '@nestjs/common';
import { TasksController } from './tasks.controller.js';

@Module({ controllers: [TasksController] })
export class TasksModule {}
