/** Deployments of whole stacks: their records, their API and the leader's loop that executes them. */
import { Inject, Module } from '@nestjs/common';
import { HealthModule } from '../health/health.module.js';
import { ProblemWatch } from '../health/problem-watch.js';
import { DeploymentLoop } from './deployment-loop.js';
import { deploymentFindings } from './deployment-findings.js';
import { DeploymentsController } from './deployments.controller.js';

@Module({ imports: [HealthModule], controllers: [DeploymentsController], providers: [DeploymentLoop] })
export class DeploymentsModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch) {
    watch.addSource(deploymentFindings);
  }
}
