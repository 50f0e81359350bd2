/** The cluster's problems, for `enxame status`, the dashboard, metrics and alerts. */
import { Module } from '@nestjs/common';
import { AutoscalingModule } from '../../scheduling/autoscaling/autoscaling.module.js';
import { VolumesModule } from '../../data/volumes/volumes.module.js';
import { HealthController } from './health.controller.js';
import { ProblemWatch } from './problem-watch.js';
import { StatusController } from './status.controller.js';

@Module({
  imports: [AutoscalingModule, VolumesModule],
  controllers: [HealthController, StatusController],
  providers: [ProblemWatch],
  exports: [ProblemWatch],
})
export class HealthModule {}
