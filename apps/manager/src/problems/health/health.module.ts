/** The cluster's problems, for `enxame status`, the dashboard, metrics and alerts. */
import { Inject, Module } from '@nestjs/common';
import { AutoscalingModule } from '../../scheduling/autoscaling/autoscaling.module.js';
import { VolumesModule } from '../../data/volumes/volumes.module.js';
import { HealthController } from './health.controller.js';
import { ProblemWatch } from './problem-watch.js';
import { StatusController } from './status.controller.js';
import { FailoverModule } from '../../traffic/failover/failover.module.js';
import { FailoverLoop } from '../../traffic/failover/failover-loop.js';
import { SpreadNames } from '../../traffic/failover/spread-names.js';
import { failoverFindings } from '../../traffic/failover/failover-findings.js';

@Module({
  imports: [AutoscalingModule, FailoverModule, VolumesModule],
  controllers: [HealthController, StatusController],
  providers: [ProblemWatch],
  exports: [ProblemWatch],
})
export class HealthModule {
  constructor(
    @Inject(ProblemWatch) watch: ProblemWatch,
    @Inject(FailoverLoop) failover: FailoverLoop,
    @Inject(SpreadNames) names: SpreadNames,
  ) {
    watch.addSource((view) => [...failoverFindings(view, failover.gateways, names.found)]);
  }
}
