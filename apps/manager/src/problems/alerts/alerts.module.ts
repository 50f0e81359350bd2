/** Tells people about problems: by webhook, chat, push message or mail. */
import { Module } from '@nestjs/common';
import { EventsModule } from '../events/events.module.js';
import { HealthModule } from '../health/health.module.js';
import { AlertLoop } from './alert-loop.js';
import { AlertsController } from './alerts.controller.js';
import { AlertSender } from './alert-sender.js';
import { DeliveryLoop } from './delivery-loop.js';
import { QuorumAlarm } from './quorum-alarm.js';
import { QuorumPeers } from './quorum-peers.js';

@Module({
  imports: [EventsModule, HealthModule],
  controllers: [AlertsController],
  providers: [AlertLoop, AlertSender, DeliveryLoop, QuorumAlarm, QuorumPeers],
})
export class AlertsModule {}
