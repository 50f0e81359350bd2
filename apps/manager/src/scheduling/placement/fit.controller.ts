import {
  describeError,
  invalidArgument,
  type ClusterStore,
  type IdSource,
  type ServiceSpec,
} from '#libs/model';
import { placementRules } from '#libs/scheduler';
import { Body, Controller, HttpCode, Inject, Post } from '@nestjs/common';
import { documentOf } from '../../api/edge/body.js';
import { clockToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, requireInScope, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { ServiceSpecDto } from '../../objects/services/service-spec.dto.js';
import { checkFit } from './check-fit.js';
import { FitDto, FitRequestDto } from './fit.dto.js';

const servicesMax = 500;

@Controller('enxame/v1/placement')
export class FitController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
  ) {}

  @Post('check')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: "Check whether the given services' tasks would fit on the nodes. Changes nothing",
    response: FitDto,
  })
  checkPlacement(@Caller() access: Access, @Body() { services, remove = [] }: FitRequestDto): FitDto {
    if (services.length > servicesMax)
      throw invalidArgument(`at most ${servicesMax} services can be checked at once`);
    const view = this.store.view();
    const specs = services.map(readSpec);
    const names = specs.map(({ Name }) => Name);
    const repeated = names.find((name, index) => names.indexOf(name) < index);
    if (repeated !== undefined) throw invalidArgument(`service ${repeated} is listed twice`);
    const existing = [...names, ...remove].flatMap((name) => view.serviceByName(name)?.spec ?? []);
    const neighbours = specs.flatMap((spec) => {
      const { near, apart } = placementRules(view, spec);
      return [...near, ...apart].flatMap(({ service }) => service?.spec ?? []);
    });
    const sent = specs.map(({ Name, Labels }) => ({ Name, Labels }));
    for (const spec of [...sent, ...existing, ...neighbours]) requireInScope(access, 'service', spec);
    return checkFit({ view, nowMs: this.clock.nowMs(), newId: this.newId }, specs, remove);
  }
}

function readSpec(sent: object, index: number): ServiceSpec {
  try {
    const spec = documentOf(ServiceSpecDto, sent) as ServiceSpec;
    if (!spec.Name) throw invalidArgument('"Name" is missing');
    return spec;
  } catch (error) {
    throw invalidArgument(`services[${index}]: ${describeError(error)}`);
  }
}
