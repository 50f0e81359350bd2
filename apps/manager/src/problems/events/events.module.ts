/** Docker's event stream, and the stored history of events and problems. */
import { Module } from '@nestjs/common';
import { HealthModule } from '../health/health.module.js';
import { EventsController } from './events.controller.js';
import { HistoryExchange } from './history-exchange.js';
import { HistoryController } from './history.controller.js';
import { ProblemRecorder } from './problem-recorder.js';

@Module({
  imports: [HealthModule],
  controllers: [EventsController, HistoryController],
  providers: [HistoryExchange, ProblemRecorder],
  exports: [HistoryExchange],
})
export class EventsModule {}
