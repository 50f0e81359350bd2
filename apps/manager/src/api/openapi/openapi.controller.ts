import { Controller, Get, Inject } from '@nestjs/common';
import { ApiRouter } from '../routing/api-router.js';
import { Operation, Permission } from '../routing/index.js';
import { openApiDocument, type OpenApiDocument } from './document.js';

@Controller('enxame/v1')
export class OpenApiController {
  constructor(@Inject(ApiRouter) private readonly router: ApiRouter) {}

  @Get('openapi.json')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'Get this document', response: 'object' })
  getOpenApi(): OpenApiDocument {
    return openApiDocument(this.router.routes);
  }
}
