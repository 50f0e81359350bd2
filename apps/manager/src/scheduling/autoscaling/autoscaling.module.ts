/** Autoscaling. The decisions are made in `libs/orchestrator/src/scaling`. */
import { Module } from '@nestjs/common';
import { AutoscalingController } from './autoscaling.controller.js';
import { ScalingLoop } from './scaling-loop.js';

@Module({ controllers: [AutoscalingController], providers: [ScalingLoop], exports: [ScalingLoop] })
export class AutoscalingModule {}
