/** The routes of `enxame rollout`. `libs/orchestrator` decides how a rollout proceeds. */
import { Module } from '@nestjs/common';
import { ServicesModule } from '../services/services.module.js';
import { RolloutsController } from './rollouts.controller.js';

@Module({ imports: [ServicesModule], controllers: [RolloutsController] })
export class RolloutsModule {}
