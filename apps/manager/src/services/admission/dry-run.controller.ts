import { invalidArgument, type ClusterStore, type IdSource } from '#libs/model';
import { Body, Controller, HttpCode, Inject, Post } from '@nestjs/common';
import { clockToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../clock.js';
import { ServicePlanDto, ServicePlanRequestDto } from './dry-run.dto.js';
import { dryRun } from './dry-run.js';

const listLengthMax = 500;
/** A higher limit, because each bind-mounted file of a Compose project becomes a config. */
const configsMax = 2_000;

@Controller('enxame/v1/services')
export class DryRunController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
  ) {}

  @Post('plan')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Check whether the cluster would accept a set of services from the caller. Changes nothing',
    response: ServicePlanDto,
  })
  planServices(@Caller() access: Access, @Body() request: ServicePlanRequestDto): ServicePlanDto {
    for (const [name, list] of Object.entries(request)) {
      const max = name === 'configs' ? configsMax : listLengthMax;
      if (Array.isArray(list) && list.length > max)
        throw invalidArgument(`"${name}" can have at most ${max} entries`);
    }
    return dryRun({ view: this.store.view(), access, nowMs: this.clock.nowMs(), newId: this.newId }, request);
  }
}
