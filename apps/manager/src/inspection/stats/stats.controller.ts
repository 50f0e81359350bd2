import { Controller, Get, Inject, Query } from '@nestjs/common';
import { LeaderClient } from '../../api/engine/leader-client.js';
import {
  Caller,
  describeStacks,
  forbidden,
  stacksWithin,
  Operation,
  Permission,
  type Access,
} from '../../api/routing/index.js';
import { StatsPageDto, StatsQueryDto } from './stats.dto.js';
import { StatsService } from './stats.service.js';

@Controller('enxame/v1/stats')
export class StatsController {
  constructor(
    @Inject(StatsService) private readonly stats: StatsService,
    @Inject(LeaderClient) private readonly leader: LeaderClient,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary:
      'Get the CPU, memory and network use of nodes, services or tasks, and the request rates of services',
    response: StatsPageDto,
  })
  getStats(@Query() query: StatsQueryDto, @Caller() access: Access): Promise<StatsPageDto> {
    if (query.of === 'cluster' && access.stacks !== undefined)
      throw forbidden(
        access,
        `is limited to ${describeStacks(access)}, and the query "of=cluster" covers the whole cluster`,
      );
    const scoped = { ...query, stack: stacksWithin(access, query.stack) };
    return this.leader.get('/enxame/v1/stats', scoped, () => this.stats.page(scoped));
  }
}
