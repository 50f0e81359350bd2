import { findService } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  type Change,
  type ClusterStore,
  type ClusterView,
  type Service,
} from '#libs/model';
import {
  cronSettings,
  listTimes,
  pauseSchedule,
  readCron,
  resumeSchedule,
  RunHistory,
  runsOf,
  swarmCronjobSetting,
  TimeZone,
  type CronJob,
  type CronRun,
} from '#libs/orchestrator';
import { Body, Controller, Get, HttpCode, Inject, Param, Post, Put, Query } from '@nestjs/common';
import { ActionPlanDto } from '../../api/action-plan.dto.js';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import {
  authorOf,
  Caller,
  inScope,
  Operation,
  Permission,
  requireInScope,
  type Access,
} from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import {
  CronJobDto,
  CronJobListDto,
  CronRunDto,
  CronRunListDto,
  CronTimesDto,
  CronTimesQueryDto,
  SwarmCronjobDto,
} from './cron.dto.js';
import { presentJob, presentRun } from './cron.presenter.js';

const attemptsMax = 10;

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

  @Get(':service/runs/plan')
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Show what running a scheduled service now would do', response: ActionPlanDto })
  planCronRun(@Caller() access: Access, @Param('service') reference: string): ActionPlanDto {
    const job = this.#jobNow(access, reference);
    const { view, service, history } = job;
    const earlier = history.running.map(({ number }) => number);
    const run = startManualRun(job);
    const image = service.spec.TaskTemplate.ContainerSpec?.Image.split('@')[0];
    const isPaused = presentJob(view, service)?.pausedAt !== undefined;
    return {
      effects: [
        `Run ${run.number} starts now, with the image ${image}.`,
        `The schedule stays ${isPaused ? 'paused' : 'as it is'}.`,
      ],
      warnings: earlier.map((number) =>
        history.running.some((each) => each.number === number)
          ? `run ${number} is still running, and both will run at the same time`
          : `run ${number} is still running, and is stopped first`,
      ),
    };
  }

  @Post(':service/runs')
  @HttpCode(201)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: "Run a scheduled service now. Returns 409 if the service's overlap policy forbids the run",
    response: CronRunDto,
  })
  runCronJob(@Caller() access: Access, @Param('service') reference: string): Promise<CronRunDto> {
    return this.#change(access, reference, (job) => {
      const run = startManualRun(job);
      return { changes: job.history.changes, answer: () => presentRun(run) };
    });
  }

  @Post(':service/cancel')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: "Stop a scheduled service's runs in progress, record them as failed, and return them",
    response: CronRunListDto,
  })
  cancelCronRuns(@Caller() access: Access, @Param('service') reference: string): Promise<CronRunListDto> {
    return this.#change(access, reference, ({ history }) => {
      const ended = history.running.map((run) =>
        history.end(run, 'failed', `cancelled by ${authorOf(access)}`, { isCancelled: true }),
      );
      return { changes: history.changes, answer: () => ({ items: ended.map(presentRun).reverse() }) };
    });
  }

  @Post(':service/pause')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({ summary: "Pause a service's schedule. Runs in progress continue", response: CronJobDto })
  pauseCronJob(@Caller() access: Access, @Param('service') reference: string): Promise<CronJobDto> {
    return this.#change(access, reference, ({ view, service }) => ({
      changes: pauseSchedule(view, service, authorOf(access)),
      answer: () => presentJob(this.store.view(), service)!,
    }));
  }

  @Post(':service/resume')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({ summary: "Resume a service's schedule from now on", response: CronJobDto })
  resumeCronJob(@Caller() access: Access, @Param('service') reference: string): Promise<CronJobDto> {
    return this.#change(access, reference, ({ view, service, nowMs }) => ({
      changes: resumeSchedule(view, service.id, nowMs),
      answer: () => presentJob(this.store.view(), service)!,
    }));
  }

  #jobNow(access: Access, reference: string): JobNow {
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    const { service, job } = findJob(view, access, reference);
    return { view, nowMs, service, history: new RunHistory({ view, nowMs }, service, job) };
  }

  /** `plan` is called again if the leader or another request has changed the job meanwhile. */
  async #change<Answer>(
    access: Access,
    reference: string,
    plan: (job: JobNow) => { changes: Change[]; answer(): Answer },
  ): Promise<Answer> {
    for (let attempt = 1; ; attempt++) {
      const job = this.#jobNow(access, reference);
      const { changes, answer } = plan(job);
      // The empty patch fails the transaction if the service was removed. Otherwise nothing would ever delete the new
      // rows.
      const guard = { op: 'patch', table: 'services', id: job.service.id, fields: {} } as const;
      try {
        if (changes.length > 0) await this.store.propose([guard, ...changes]);
        return answer();
      } catch (error) {
        const isStale =
          isEnxameError(error) && ['conflict', 'version-mismatch', 'not-found'].includes(error.code);
        if (!isStale || attempt === attemptsMax) throw error;
      }
    }
  }
}

interface JobNow {
  view: ClusterView;
  nowMs: number;
  service: Readonly<Service>;
  history: RunHistory;
}

function startManualRun({ service, history, nowMs }: JobNow): Readonly<CronRun> {
  const run = history.start({ trigger: 'manual', scheduledAtMs: nowMs });
  if (run.state === 'skipped')
    throw new EnxameError('conflict', `cannot run ${service.spec.Name}: ${run.reason}`);
  return run;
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
