/** The routes of `enxame rollout`, and the requests that rollouts are judged by. `libs/orchestrator` decides how a rollout proceeds. */
import { Module } from '@nestjs/common';
import { ServicesModule } from '../services/services.module.js';
import { RequestRecorder } from './request-recorder.js';
import { RolloutsController } from './rollouts.controller.js';

@Module({ imports: [ServicesModule], controllers: [RolloutsController], providers: [RequestRecorder] })
export class RolloutsModule {}
