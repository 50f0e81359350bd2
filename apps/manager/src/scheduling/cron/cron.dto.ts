import { overlapPolicies } from '#libs/model';
import { runStates, runTriggers, timesListedMax } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';

export class CronRunDto {
  @Field('integer') number!: number;
  @Field('string', {
    description: 'The time the run was due or, for a manual run, the time it was requested',
  })
  scheduledAt!: string;
  @Field('string', { values: runTriggers }) trigger!: (typeof runTriggers)[number];
  @Field('string', { values: runStates }) state!: (typeof runStates)[number];
  @Field('string', { optional: true }) reason?: string;
  @Field('string', { optional: true }) startedAt?: string;
  @Field('string', { optional: true }) finishedAt?: string;
}

export class CronRunListDto {
  @Field([CronRunDto], { description: "The service's runs, newest first" }) items!: CronRunDto[];
}

export class CronJobDto {
  @Field('string') service!: string;
  @Field('string') serviceId!: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true }) schedule?: string;
  @Field('string', { optional: true }) timezone?: string;
  @Field('string', { optional: true, values: overlapPolicies }) overlap?: (typeof overlapPolicies)[number];
  @Field('string', { optional: true }) nextAt?: string;
  @Field('string', {
    optional: true,
    description: 'When the schedule was paused. A paused schedule has no next run',
  })
  pausedAt?: string;
  @Field('integer', { description: 'The number of runs in progress' }) running!: number;
  @Field(CronRunDto, { optional: true, description: 'The latest run that was not skipped' })
  lastRun?: CronRunDto;
  @Field('string', { optional: true, description: 'When the latest successful run in the history ended' })
  lastSuccessAt?: string;
  @Field('integer', {
    optional: true,
    description: 'The number of runs skipped since `lastRun` started, if any',
  })
  skipped?: number;
  @Field('string', {
    optional: true,
    description: "Why the service's labels are invalid. If this is set, the service has no schedule",
  })
  error?: string;
}

export class CronJobListDto {
  @Field([CronJobDto]) items!: CronJobDto[];
  @Field('boolean', { description: "Whether swarm-cronjob's labels are read" }) swarmCronjob!: boolean;
}

export class SwarmCronjobDto {
  @Field('boolean') enabled!: boolean;
  @Field('string', {
    optional: true,
    description: 'The time zone for schedules that do not specify one. Defaults to UTC',
  })
  timezone?: string;
}

export class CronTimesQueryDto {
  @Field('string') expression!: string;
  @Field('string', { optional: true }) timezone?: string;
  @Field('string', { optional: true, description: 'Start after this ISO 8601 time. Defaults to now' })
  from?: string;
  @Field('integer', {
    optional: true,
    min: 1,
    max: timesListedMax,
    description: 'The number of times to return. Defaults to 5',
  })
  count?: number;
}

export class CronTimesDto {
  @Field(['string'], { description: 'The next times that match the expression, in UTC' }) times!: string[];
}
