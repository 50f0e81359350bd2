import { Controller, Get, Inject, Query } from '@nestjs/common';
import { Operation, Permission } from '../../../api/routing/index.js';
import { pageOf } from '../../../api/routing/page.js';
import { AuditLog } from './audit-log.js';
import { AuditPageDto, AuditQueryDto } from './audit.dto.js';

@Controller('enxame/v1/audit')
export class AuditController {
  constructor(@Inject(AuditLog) private readonly log: AuditLog) {}

  @Get()
  @Permission('admin')
  @Operation({ summary: 'List changes and refused requests, newest first', response: AuditPageDto })
  listAudit(@Query() query: AuditQueryDto): Promise<AuditPageDto> {
    return pageOf(this.log.entries(), query, {
      descending: true,
      matches: ({ token }) => query.token === undefined || token === query.token,
      present: ({ id, atMs, token, role, address, manager, method, path, object, status, refusal }) => {
        const time = new Date(atMs).toISOString();
        return { id, time, token, role, address, manager, method, path, object, status, refusal };
      },
    });
  }
}
