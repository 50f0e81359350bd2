/** Checks whether tasks would fit, and rebalances running tasks. `libs/scheduler` places new ones. */
import { Module } from '@nestjs/common';
import { FitController } from './fit.controller.js';
import { NodePlanController, PlanSources } from './node-plan.controller.js';
import { RebalanceController } from './rebalance.controller.js';
import { Rebalancer } from './rebalancer.js';

@Module({
  controllers: [FitController, NodePlanController, RebalanceController],
  providers: [Rebalancer, PlanSources],
  exports: [PlanSources],
})
export class PlacementModule {}
