/** `enxame why`: why a service is not as declared, and what to try. */
import { Module } from '@nestjs/common';
import { WhyController } from './why.controller.js';
import { HealthModule } from '../health/health.module.js';
import { VolumesModule } from '../volumes/volumes.module.js';

@Module({ imports: [HealthModule, VolumesModule], controllers: [WhyController] })
export class WhyModule {}
