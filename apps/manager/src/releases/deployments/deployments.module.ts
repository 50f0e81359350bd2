/** Deployments of whole stacks: their records, their API and the leader's loop that executes them. */
import { Inject, Module } from '@nestjs/common';
import { HealthModule } from '../../problems/health/health.module.js';
import { ProblemWatch } from '../../problems/health/problem-watch.js';
import { VolumesModule } from '../../data/volumes/volumes.module.js';
import { DataRunner } from './data-runner.js';
import { DeploymentLoop } from './deployment-loop.js';
import { deploymentFindings } from './deployment-findings.js';
import { DeploymentsController } from './deployments.controller.js';
import { SnapshotRemover } from './snapshot-remover.js';

@Module({
  imports: [HealthModule, VolumesModule],
  controllers: [DeploymentsController],
  providers: [DataRunner, DeploymentLoop, SnapshotRemover],
})
export class DeploymentsModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch) {
    watch.addSource(deploymentFindings);
  }
}
