/** `enxame exec`, `run` and `forward`. */
import { Module } from '@nestjs/common';
import { ServicesModule } from '../../objects/services/services.module.js';
import { CommandsController } from './commands.controller.js';
import { RunSweeper } from './run-sweeper.js';
import { TaskChannels } from './task-channels.js';

@Module({
  imports: [ServicesModule],
  controllers: [CommandsController],
  providers: [TaskChannels, RunSweeper],
})
export class CommandsModule {}
