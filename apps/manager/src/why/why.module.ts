/** `enxame why`: why a service is not as declared, and what to try. */
import { Module } from '@nestjs/common';
import { WhyController } from './why.controller.js';

@Module({ controllers: [WhyController] })
export class WhyModule {}
