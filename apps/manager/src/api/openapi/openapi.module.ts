/** The OpenAPI document of `/enxame/v1/`. */
import { Module } from '@nestjs/common';
import { OpenApiController } from './openapi.controller.js';

@Module({ controllers: [OpenApiController] })
export class OpenApiModule {}
