/** What the agent and `enxame status` ask the manager about the cluster. */
import { Module } from '@nestjs/common';
import { HealthController } from './health.controller.js';
import { StatusController } from './status.controller.js';

@Module({ controllers: [HealthController, StatusController] })
export class HealthModule {}
