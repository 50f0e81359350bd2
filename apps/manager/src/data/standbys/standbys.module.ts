/** Standby copies of volumes on other nodes, and their promotion. docs/contributing/standbys.md has the design. */
import { Inject, Module } from '@nestjs/common';
import { HealthModule } from '../../problems/health/health.module.js';
import { ProblemWatch } from '../../problems/health/problem-watch.js';
import { VolumesModule } from '../volumes/volumes.module.js';
import { StandbyLoop } from './standby-loop.js';
import { standbyFindings } from './standby-states.js';
import { StandbysController } from './standbys.controller.js';

@Module({
  imports: [HealthModule, VolumesModule],
  controllers: [StandbysController],
  providers: [StandbyLoop],
})
export class StandbysModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch) {
    watch.addSource(standbyFindings);
  }
}
