/** Standby copies of volumes on other nodes, and their promotion. docs/contributing/standbys.md has the design. */
import { Inject, Module } from '@nestjs/common';
import type { ClusterStore } from '#libs/model';
import { standbys } from '#libs/orchestrator';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { steadyClock } from '../../cluster/sessions/index.js';
import { HealthModule } from '../../problems/health/health.module.js';
import { ProblemWatch } from '../../problems/health/problem-watch.js';
import { PlanSources } from '../../scheduling/placement/node-plan.controller.js';
import { PlacementModule } from '../../scheduling/placement/placement.module.js';
import type { Clock } from '../../timing/clock.js';
import { VolumesModule } from '../volumes/volumes.module.js';
import { CopyAges } from './copy-ages.js';
import { standbyFindings } from './standby-findings.js';
import { StandbyLoop } from './standby-loop.js';
import { StandbysController } from './standbys.controller.js';
import { standbyEffectsOf } from './stranded-standbys.js';

function watchAges(store: ClusterStore, clock: Clock): CopyAges {
  const ages = new CopyAges(clock, steadyClock);
  ages.observe(store.view());
  store.watch((event) => {
    if (standbys.changesIn(event).length > 0) ages.observe(store.view());
  });
  return ages;
}

@Module({
  imports: [HealthModule, PlacementModule, VolumesModule],
  controllers: [StandbysController],
  providers: [StandbyLoop, { provide: CopyAges, useFactory: watchAges, inject: [storeToken, clockToken] }],
})
export class StandbysModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch, @Inject(PlanSources) plans: PlanSources) {
    plans.all.push(standbyEffectsOf);
    watch.addSource(standbyFindings);
  }
}
