import { findService } from '#libs/docker-api';
import {
  EnxameError,
  scaleRangeOf,
  wantedReplicas,
  type ClusterStore,
  type ClusterView,
  type Service,
} from '#libs/model';
import { scaleMetrics, scaleSettingsOf } from '#libs/orchestrator';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { LeaderClient } from '../../api/engine/leader-client.js';
import {
  Caller,
  inScope,
  Operation,
  Permission,
  rootAccess,
  stacksWithin,
  type Access,
} from '../../api/routing/index.js';
import { pageOf } from '../../api/routing/page.js';
import { serviceStatus } from '../../objects/services/service.presenter.js';
import { AutoscalingPageDto, AutoscalingQueryDto, type AutoscalingDto } from './autoscaling.dto.js';
import { ScalingLoop } from './scaling-loop.js';

@Controller('enxame/v1/autoscaling')
export class AutoscalingController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ScalingLoop) private readonly loop: ScalingLoop,
    @Inject(LeaderClient) private readonly leader: LeaderClient,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List autoscaled services with their load and recent scaling changes',
    response: AutoscalingPageDto,
  })
  listAutoscaling(
    @Query() query: AutoscalingQueryDto,
    @Caller() access: Access,
  ): Promise<AutoscalingPageDto> {
    const scoped = { ...query, stack: stacksWithin(access, query.stack) };
    return this.leader.get('/enxame/v1/autoscaling', scoped, () => this.#page(scoped));
  }

  #page(query: AutoscalingQueryDto): Promise<AutoscalingPageDto> {
    const view = this.store.view();
    const scope = { ...rootAccess(), stacks: query.stack };
    const named = query.service === undefined ? undefined : findService(view, query.service);
    if (named !== undefined && !inScope(scope, named.spec))
      throw new EnxameError('not-found', `service ${query.service} not found`);
    return pageOf(named === undefined ? view.services.all() : [named], query, {
      matches: ({ spec }) => scaleRangeOf(spec) !== undefined && inScope(scope, spec),
      present: (service) => this.#present(view, service),
    });
  }

  #present(view: ClusterView, service: Readonly<Service>): AutoscalingDto {
    const { id, spec, scaleDecisions = [] } = service;
    const verdict = this.loop.verdictOf(id);
    const settings = scaleSettingsOf(spec);
    const waiting = settings
      ? 'waiting for the first measurements'
      : "not scaling: one of the service's autoscaling labels is invalid";
    return {
      id,
      name: spec.Name,
      ...scaleRangeOf(spec)!,
      replicas: wantedReplicas(service)!,
      runningTasks: serviceStatus(view, service).RunningTasks,
      status: verdict?.reason ?? waiting,
      targets: scaleMetrics.flatMap((metric) => {
        const target = settings?.targets[metric];
        const current = verdict?.readings.find((reading) => reading.metric === metric)?.current;
        return target === undefined
          ? []
          : [{ metric, target, current: current && Math.round(current * 10) / 10 }];
      }),
      decisions: scaleDecisions
        .map(({ atMs, from, to, reason }) => ({ time: new Date(atMs).toISOString(), from, to, reason }))
        .reverse(),
    };
  }
}
