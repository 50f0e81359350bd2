import { EnxameError, errorCatalogue, managerOfNode, type ErrorCode, type NodeId } from '#libs/model';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { leadershipToken, type Leadership } from '../api/edge/providers.js';
import { EngineClient } from '../api/engine/engine-client.js';
import {
  Caller,
  describeStacks,
  forbidden,
  Operation,
  Permission,
  type Access,
} from '../api/routing/index.js';
import { StatsPageDto, StatsQueryDto } from './stats.dto.js';
import { StatsService } from './stats.service.js';

const leaderWaitMs = 10_000;

@Controller('enxame/v1/stats')
export class StatsController {
  constructor(
    @Inject(StatsService) private readonly stats: StatsService,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Get the CPU, memory and network use of nodes, services or tasks',
    response: StatsPageDto,
  })
  getStats(@Query() query: StatsQueryDto, @Caller() access: Access): Promise<StatsPageDto> {
    const foreign = query.stack?.find((stack) => access.stacks?.includes(stack) === false);
    if (foreign !== undefined)
      throw forbidden(access, `is limited to ${describeStacks(access)}, and ${foreign} is outside it`);
    // The leader does not see the token, so its limit travels as a filter.
    const scoped = { ...query, stack: query.stack ?? access.stacks?.slice() };
    const leader = this.leadership.leading ? undefined : this.leadership.leaderNode();
    return leader === undefined || this.stats.isSelf(leader)
      ? this.stats.page(scoped)
      : this.#ask(leader.id, scoped);
  }

  async #ask(leader: NodeId, query: StatsQueryDto): Promise<StatsPageDto> {
    const parameters = new URLSearchParams();
    for (const [name, values] of Object.entries(query))
      for (const value of [values ?? []].flat()) parameters.append(name, String(value));
    const path = `${managerOfNode}/enxame/v1/stats?${parameters.toString()}`;
    const { status, body } = await this.client.call(
      leader,
      'GET',
      path,
      undefined,
      AbortSignal.timeout(leaderWaitMs),
    );
    if (status === 200) return body as StatsPageDto;
    const [code = 'unavailable'] =
      Object.entries(errorCatalogue).find(([, { http }]) => http === status) ?? [];
    const message =
      (body as { message?: string } | undefined)?.message ?? `the leader answered with ${status}`;
    throw new EnxameError(code as ErrorCode, message);
  }
}
