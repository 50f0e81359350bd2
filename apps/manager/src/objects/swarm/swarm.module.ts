/** The cluster's settings, join tokens and unlock key. */
import { Module } from '@nestjs/common';
import { SwarmController } from './swarm.controller.js';

@Module({ controllers: [SwarmController] })
export class SwarmModule {}
