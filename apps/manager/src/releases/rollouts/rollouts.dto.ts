import {
  rolloutEvidence,
  type RolloutEvidence,
  rolloutKinds,
  rolloutStates,
  verdicts,
  type Rollout,
  type Verdict,
} from '#libs/model';
import { outcomes } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';

const states = ['in-progress', 'waiting', 'completed', 'rolling-back', 'rolled-back', 'paused'] as const;

export class VersionFiguresDto {
  @Field('integer') requests!: number;
  @Field('integer', { description: 'The number of requests that got a 5xx status or no response' })
  errors!: number;
  @Field('number', {
    optional: true,
    description: 'The 95th percentile of the time until a response starts, in milliseconds',
  })
  p95Ms?: number;
}

export class RolloutStepDto {
  @Field('integer', { description: "The new version's share of the traffic" }) percent!: number;
  @Field('string', { values: verdicts }) verdict!: Verdict;
  @Field('string') reason!: string;
  @Field(VersionFiguresDto) old!: VersionFiguresDto;
  @Field(VersionFiguresDto) new!: VersionFiguresDto;
}

export class FailedTaskDto {
  @Field('string') id!: string;
  @Field('string', { optional: true }) error?: string;
}

export class RolloutRecordDto {
  @Field('string') id!: string;
  @Field('string') service!: string;
  @Field('string', {
    values: rolloutKinds,
    description:
      'A write that leaves the task template as it is begins a `check` if the version is proven, and a `retry` if not',
  })
  kind!: Rollout['kind'];
  @Field('string', {
    values: rolloutStates,
    description:
      'Every state but `running` is final. `untried` means that the service is scheduled, has 0 replicas, or is global and no node meets its constraints',
  })
  state!: Rollout['state'];
  @Field('string', { optional: true, description: 'Why the rollout did not succeed' }) reason?: string;
  @Field(['string'], {
    optional: true,
    description:
      'What was not seen to work when it succeeded, such as a published port that no task had opened',
  })
  unconfirmed?: string[];
  @Field('string', {
    optional: true,
    values: rolloutEvidence,
    description: 'For a success: its tasks passed a check, answered visitors, or only ran',
  })
  evidence?: RolloutEvidence;
  @Field(FailedTaskDto, { optional: true }) failedTask?: FailedTaskDto;
  @Field('string', {
    optional: true,
    values: ['promotion', 'verdict'],
    description: 'Set while a canary or blue-green rollout stands still',
  })
  waitsFor?: 'promotion' | 'verdict';
  @Field('integer', { optional: true, description: 'The number of the revision that it replaces' })
  from?: number;
  @Field('integer', { description: 'The number of the revision that it rolls out' }) to!: number;
  @Field('string', { optional: true, description: 'Who began it: `root`, `token NAME` or `enxame`' })
  author?: string;
  @Field('string', {
    optional: true,
    description: 'For a rollback: the ID of the rollout that it takes back',
  })
  undoes?: string;
  @Field('string', { optional: true, description: 'The ID of the rollback that takes this rollout back' })
  undoneBy?: string;
  @Field('string', { description: 'In RFC 3339 format' }) startedAt!: string;
  @Field('string', { optional: true, description: 'In RFC 3339 format' }) endedAt?: string;
}

export class RolloutWaitQueryDto {
  @Field('integer', {
    optional: true,
    min: 0,
    max: 600,
    description: 'Wait up to this many seconds for the rollout to end',
  })
  wait?: number;
}

export class NamedRolloutDto {
  @Field('string', { optional: true, description: 'Fail with 409 unless this is the latest rollout' })
  id?: string;
}

export class RolloutDto {
  @Field('string') service!: string;
  @Field('integer', { description: 'The number of the current revision' }) number!: number;
  @Field('integer', { optional: true, description: 'The number of the revision that a rollback restored' })
  restores?: number;
  @Field('string', {
    values: states,
    description:
      "The rollout's state. `waiting` means that the rollout is waiting for a manual promotion, or that it is `undecided`. Any rollout that failed and was not rolled back is `paused`",
  })
  state!: (typeof states)[number];
  @Field('boolean', {
    optional: true,
    description:
      'True while the rollout waits because the new version had errors that neither pass nor fail it',
  })
  undecided?: boolean;
  @Field('string') message!: string;
  @Field(RolloutRecordDto, { description: 'The ID and the outcome' }) record!: RolloutRecordDto;
  @Field('string', { optional: true, values: ['canary', 'blue-green'] }) strategy?: string;
  @Field('integer', { optional: true, description: "The new version's share while the traffic is split" })
  percent?: number;
  @Field('string', {
    optional: true,
    description: 'With this in the header Enxame-Key, any client may send Enxame-Version',
  })
  key?: string;
  @Field('integer', { description: 'The number of running tasks that use the current revision' })
  updatedTasks!: number;
  @Field('integer', { description: 'The number of running tasks that use other revisions' })
  oldTasks!: number;
  @Field('string', { optional: true, description: 'When the rollout started, in RFC 3339 format' })
  startedAt?: string;
  @Field('string', { optional: true, description: 'When the current step ends, in RFC 3339 format' })
  stepEndsAt?: string;
  @Field([RolloutStepDto], {
    description: 'The finished steps. After a rollback, these are the steps of the failed rollout',
  })
  steps!: RolloutStepDto[];
  @Field(RolloutStepDto, { optional: true, description: 'The step in progress, with its results so far' })
  currentStep?: RolloutStepDto;
  @Field(['string'], {
    optional: true,
    description: 'After an undo or abort: warnings about the restored spec',
  })
  warnings?: string[];
}

export class SpecDifferenceDto {
  @Field('string', {
    description: 'The field that changed, such as `Image`, `Env.LOG_LEVEL` or `UpdateConfig.Order`',
  })
  field!: string;
  @Field('string', { optional: true, description: 'The old value. Omitted if the field was added' })
  before?: string;
  @Field('string', { optional: true, description: 'The new value. Omitted if the field was removed' })
  after?: string;
}

export class HistoryEntryDto {
  @Field('integer') number!: number;
  @Field('string', { description: 'When the revision was created, in RFC 3339 format' }) time!: string;
  @Field('string', { optional: true, description: 'Who made the change: `root`, `token NAME` or `enxame`' })
  author?: string;
  @Field('string', { values: outcomes }) outcome!: (typeof outcomes)[number];
  @Field('string', { optional: true, description: 'Why the update failed or was rolled back' })
  reason?: string;
  @Field('integer', { optional: true, description: 'The number of the revision that this rollback restored' })
  restores?: number;
  @Field('string', { optional: true }) image?: string;
  @Field([SpecDifferenceDto], {
    description: 'The differences from the previous revision. Empty for the oldest revision',
  })
  differences!: SpecDifferenceDto[];
  @Field([RolloutStepDto]) steps!: RolloutStepDto[];
}

export class HistoryDto {
  @Field([HistoryEntryDto], {
    description: 'The revisions, oldest first. The last one is the current revision',
  })
  entries!: HistoryEntryDto[];
}

export class UndoRequestDto {
  @Field('integer', {
    optional: true,
    min: 1,
    description: 'The number of the revision to roll back to. Defaults to the last revision that succeeded',
  })
  to?: number;
}
