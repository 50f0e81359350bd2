/**
 * The routes of `enxame rollout`, and the recording of the request counts that decide a rollout. `libs/orchestrator`
 * decides how a rollout proceeds.
 */
import { Module } from '@nestjs/common';
import { ServicesModule } from '../../objects/services/services.module.js';
import { ArchiveTrimmer } from './archive-trimmer.js';
import { RolloutRecordsController } from './records.controller.js';
import { RequestRecorder } from './request-recorder.js';
import { RolloutsController } from './rollouts.controller.js';

@Module({
  imports: [ServicesModule],
  controllers: [RolloutsController, RolloutRecordsController],
  providers: [RequestRecorder, ArchiveTrimmer],
})
export class RolloutsModule {}
