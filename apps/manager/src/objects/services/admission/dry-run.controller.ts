import { inTimeSlices } from '#libs/concurrency';
import { invalidArgument, type ClusterStore, type IdSource, type ServiceSpec } from '#libs/model';
import { Body, Controller, HttpCode, Inject, Param, Post } from '@nestjs/common';
import { documentOf } from '../../../api/edge/body.js';
import { clockToken, idSourceToken, storeToken } from '../../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../../api/routing/index.js';
import type { Clock } from '../../../timing/clock.js';
import { ServiceSpecDto } from '../service-spec.dto.js';
import { ServiceWriter } from '../service-writer.js';
import { ServicePlanDto, ServicePlanRequestDto } from './dry-run.dto.js';
import { dryRun } from './dry-run.js';
import { UpdatePlanDto, UpdatePlanRequestDto } from './update-plan.dto.js';

const listLengthMax = 500;
/** A higher limit, because each bind-mounted file of a Compose project becomes a config. */
const configsMax = 2_000;

@Controller('enxame/v1/services')
export class DryRunController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(ServiceWriter) private readonly writer: ServiceWriter,
  ) {}

  @Post('plan')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Check whether the cluster would accept a set of services from the caller. Changes nothing',
    response: ServicePlanDto,
  })
  planServices(@Caller() access: Access, @Body() request: ServicePlanRequestDto): Promise<ServicePlanDto> {
    for (const [name, list] of Object.entries(request)) {
      const max = name === 'configs' ? configsMax : listLengthMax;
      if (Array.isArray(list) && list.length > max)
        throw invalidArgument(`"${name}" can have at most ${max} entries`);
    }
    const context = { view: this.store.view(), access, nowMs: this.clock.nowMs(), newId: this.newId };
    return inTimeSlices(dryRun(context, request));
  }

  @Post(':service/plan')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Show what an update of a service would do. Changes nothing',
    response: UpdatePlanDto,
  })
  planServiceUpdate(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Body() { spec }: UpdatePlanRequestDto,
  ): UpdatePlanDto {
    return this.writer.describeUpdate(access, reference, documentOf(ServiceSpecDto, spec) as ServiceSpec);
  }
}
