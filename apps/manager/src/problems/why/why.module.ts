/** `enxame why`: explains why a service does not match its spec, and suggests fixes. */
import { Module } from '@nestjs/common';
import { WhyController } from './why.controller.js';
import { HealthModule } from '../health/health.module.js';
import { VolumesModule } from '../../data/volumes/volumes.module.js';

@Module({ imports: [HealthModule, VolumesModule], controllers: [WhyController] })
export class WhyModule {}
