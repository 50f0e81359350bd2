/** The HTTPS gateway's routes and settings. `libs/gateway` reads the labels, and `gateway-items.ts` tells the nodes. */
import { Module } from '@nestjs/common';
import { GatewayController } from './gateway.controller.js';

@Module({ controllers: [GatewayController] })
export class GatewayModule {}
