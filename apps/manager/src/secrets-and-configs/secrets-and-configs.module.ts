/** Docker's secret and config routes. */
import { Module } from '@nestjs/common';
import { ConfigsController, SecretsController } from './payloads.controller.js';

@Module({ controllers: [SecretsController, ConfigsController] })
export class SecretsAndConfigsModule {}
