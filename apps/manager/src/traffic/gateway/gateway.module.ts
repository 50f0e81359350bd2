/**
 * The HTTPS gateway's routes and settings. `libs/gateway` parses the labels, and `gateway-items.ts` sends the routes to
 * the nodes.
 */
import { Module } from '@nestjs/common';
import { GatewayController } from './gateway.controller.js';
import { TraefikController } from './traefik/traefik.controller.js';

@Module({ controllers: [GatewayController, TraefikController] })
export class GatewayModule {}
