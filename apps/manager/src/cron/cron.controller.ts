import { findService } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  type ClusterStore,
  type ClusterView,
  type Service,
} from '#libs/model';
import {
  cronSettings,
  listTimes,
  readCron,
  RunHistory,
  runsOf,
  swarmCronjobSetting,
  TimeZone,
  type CronJob,
} from '#libs/orchestrator';
import { Body, Controller, Get, HttpCode, Inject, Param, Post, Put, Query } from '@nestjs/common';
import { clockToken, storeToken } from '../api/edge/providers.js';
import { Caller, inScope, Operation, Permission, requireInScope, type Access } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import {
  CronJobListDto,
  CronRunDto,
  CronRunListDto,
  CronTimesDto,
  CronTimesQueryDto,
  SwarmCronjobDto,
} from './cron.dto.js';
import { presentJob, presentRun } from './cron.presenter.js';

const startAttemptsMax = 10;

@Controller('enxame/v1/cron')
export class CronController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List scheduled services, ordered by name', response: CronJobListDto })
  listCronJobs(@Caller() access: Access): CronJobListDto {
    const view = this.store.view();
    const items = [...view.services.all()]
      .filter(({ spec }) => inScope(access, spec))
      .flatMap((service) => presentJob(view, service) ?? [])
      .sort((a, b) => a.service.localeCompare(b.service, 'en'));
    return { items, swarmCronjob: swarmCronjobSetting(view) !== undefined };
  }

  @Get('next')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List the next times that match a cron expression', response: CronTimesDto })
  listCronTimes(@Query() query: CronTimesQueryDto): CronTimesDto {
    return { times: listTimes(query, this.clock.nowMs()) };
  }

  @Put('swarm-cronjob')
  @Permission('admin')
  @Operation({ summary: "Turn support for swarm-cronjob's labels on or off", response: SwarmCronjobDto })
  async setSwarmCronjob(@Body() { enabled, timezone }: SwarmCronjobDto): Promise<SwarmCronjobDto> {
    const before = swarmCronjobSetting(this.store.view());
    if (!enabled) {
      if (before !== undefined) await this.store.propose([cronSettings.delete(before.id)]);
      return { enabled };
    }
    const fields = { timezone: TimeZone.named(timezone ?? before?.timezone ?? 'UTC').name };
    await this.store.propose([
      before ? cronSettings.patch(before, fields) : cronSettings.put({ id: 'swarm-cronjob', ...fields }),
    ]);
    return { enabled, ...fields };
  }

  @Get(':service/runs')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "List a scheduled service's runs, including skipped runs", response: CronRunListDto })
  listCronRuns(@Caller() access: Access, @Param('service') reference: string): CronRunListDto {
    const view = this.store.view();
    return {
      items: runsOf(view, findJob(view, access, reference).service.id)
        .map(presentRun)
        .reverse(),
    };
  }

  @Post(':service/runs')
  @HttpCode(201)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: "Run a scheduled service now. Returns 409 if the service's overlap policy forbids the run",
    response: CronRunDto,
  })
  async runCronJob(@Caller() access: Access, @Param('service') reference: string): Promise<CronRunDto> {
    for (let attempt = 1; ; attempt++) {
      const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
      const { service, job } = findJob(view, access, reference);
      const history = new RunHistory({ view, nowMs }, service, job);
      const run = history.start({ trigger: 'manual', scheduledAtMs: nowMs });
      if (run.state === 'skipped')
        throw new EnxameError('conflict', `cannot run ${service.spec.Name}: ${run.reason}`);
      // The empty patch refuses the transaction if the service is gone: nothing would delete the record.
      const guard = { op: 'patch', table: 'services', id: service.id, fields: {} } as const;
      try {
        await this.store.propose([guard, ...history.changes]);
        return presentRun(run);
      } catch (error) {
        // The leader has started or ended a run meanwhile.
        const isStale =
          isEnxameError(error) && (error.code === 'conflict' || error.code === 'version-mismatch');
        if (!isStale || attempt === startAttemptsMax) throw error;
      }
    }
  }
}

function findJob(
  view: ClusterView,
  access: Access,
  reference: string,
): { service: Readonly<Service>; job: CronJob } {
  const service = findService(view, reference);
  requireInScope(access, 'service', service.spec);
  const { job, error = 'add the label enxame.cron' } = readCron(view, service.spec);
  if (job === undefined) throw invalidArgument(`service ${service.spec.Name} has no schedule: ${error}`);
  return { service, job };
}
