import { scaleRangeOf, type ClusterStore, type ClusterView, type Service } from '#libs/model';
import { isHalted, isScheduled, latestRollout } from '#libs/orchestrator';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, inScope, Operation, Permission, stackLabel, type Access } from '../../api/routing/index.js';
import { hasLabels, isAny, pageOf } from '../../api/routing/page.js';
import { ServicePageDto, ServiceQueryDto, type ServiceSummaryDto } from './service-list.dto.js';
import { modeOf } from './admission/defaults.js';
import { serviceStatus } from './service.presenter.js';

@Controller('enxame/v1/services')
export class ServiceListController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List services, ordered by ID', response: ServicePageDto })
  async listServices(@Caller() access: Access, @Query() query: ServiceQueryDto): Promise<ServicePageDto> {
    const view = this.store.view();
    const page = await pageOf(view.services.all(), query, {
      matches: ({ spec }) =>
        inScope(access, spec) &&
        spec.Name.includes(query.name ?? '') &&
        isAny(query.stack, spec.Labels?.[stackLabel]) &&
        isAny(query.mode, modeOf(spec)) &&
        hasLabels(query.label, spec.Labels),
      present: (service) => summarize(view, service),
    });
    return { ...page, position: view.index };
  }
}

function summarize(view: ClusterView, service: Readonly<Service>): ServiceSummaryDto {
  const { id, spec, updateStatus, updatedAtMs } = service;
  const { RunningTasks, DesiredTasks } = serviceStatus(view, service);
  const { kind, author } = latestRollout(service);
  return {
    id,
    name: spec.Name,
    stack: spec.Labels?.[stackLabel],
    image: spec.TaskTemplate.ContainerSpec?.Image,
    mode: modeOf(spec),
    labels: spec.Labels ?? {},
    isScheduled: isScheduled(view, service),
    isAutoscaled: scaleRangeOf(spec) !== undefined,
    ...(isHalted(service) && { isStopped: true }),
    runningTasks: RunningTasks,
    desiredTasks: DesiredTasks,
    rollout: updateStatus?.state,
    ...(kind === 'rollback' && author !== 'enxame' && { isUndone: true }),
    updatedAt: new Date(updatedAtMs).toISOString(),
  };
}
