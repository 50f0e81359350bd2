/** Keeps a DNS name or a floating address on the healthy gateways. */
import { Module } from '@nestjs/common';
import { FailoverController } from './failover.controller.js';
import { FailoverLoop } from './failover-loop.js';
import { SpreadNames } from './spread-names.js';

@Module({
  controllers: [FailoverController],
  providers: [FailoverLoop, SpreadNames],
  exports: [FailoverLoop, SpreadNames],
})
export class FailoverModule {}
