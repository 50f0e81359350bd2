import { verdicts, type Verdict } from '#libs/model';
import { outcomes } from '#libs/orchestrator';
import { Field } from '../api/routing/index.js';

const states = ['in-progress', 'waiting', 'completed', 'rolling-back', 'rolled-back', 'paused'] as const;

export class VersionFiguresDto {
  @Field('integer') requests!: number;
  @Field('integer', { description: 'Requests with a 5xx status or no response' }) errors!: number;
  @Field('number', { optional: true, description: '95% of the responses began within this time' })
  p95Ms?: number;
}

export class RolloutStepDto {
  @Field('integer', { description: "The new version's share of the traffic" }) percent!: number;
  @Field('string', { values: verdicts }) verdict!: Verdict;
  @Field('string') reason!: string;
  @Field(VersionFiguresDto) old!: VersionFiguresDto;
  @Field(VersionFiguresDto) new!: VersionFiguresDto;
}

export class RolloutDto {
  @Field('string') service!: string;
  @Field('integer', { description: 'Number of the current spec in the history' }) number!: number;
  @Field('integer', { optional: true, description: 'The spec that a rollback went back to' })
  restores?: number;
  @Field('string', { values: states, description: '`waiting`: for a manual promotion' })
  state!: (typeof states)[number];
  @Field('string') message!: string;
  @Field('string', { optional: true, values: ['canary', 'blue-green'] }) strategy?: string;
  @Field('integer', { optional: true, description: "The new version's share while the traffic is split" })
  percent?: number;
  @Field('integer', { description: 'Running tasks of the current spec' }) updatedTasks!: number;
  @Field('integer', { description: 'Running tasks of other specs' }) oldTasks!: number;
  @Field('string', { optional: true, description: 'RFC 3339' }) startedAt?: string;
  @Field('string', { optional: true, description: 'RFC 3339' }) stepEndsAt?: string;
  @Field([RolloutStepDto], { description: 'Finished steps. After a rollback, those of the failed rollout' })
  steps!: RolloutStepDto[];
  @Field(RolloutStepDto, { optional: true, description: 'The step in progress, as far as it has come' })
  currentStep?: RolloutStepDto;
}

export class SpecDifferenceDto {
  @Field('string', { description: '`Image`, `Env.LOG_LEVEL`, `UpdateConfig.Order`' }) field!: string;
  @Field('string', { optional: true, description: 'Absent: the field was added' }) before?: string;
  @Field('string', { optional: true, description: 'Absent: the field was removed' }) after?: string;
}

export class HistoryEntryDto {
  @Field('integer') number!: number;
  @Field('string', { description: 'RFC 3339' }) time!: string;
  @Field('string', { optional: true, description: '`root`, `token NAME` or `enxame`' }) author?: string;
  @Field('string', { values: outcomes }) outcome!: (typeof outcomes)[number];
  @Field('string', { optional: true, description: 'Why it failed or was rolled back' }) reason?: string;
  @Field('integer', { optional: true, description: 'The entry that this rollback went back to' })
  restores?: number;
  @Field('string', { optional: true }) image?: string;
  @Field([SpecDifferenceDto], { description: 'To the entry before it. Empty for the oldest' })
  differences!: SpecDifferenceDto[];
  @Field([RolloutStepDto]) steps!: RolloutStepDto[];
}

export class HistoryDto {
  @Field([HistoryEntryDto], { description: 'Oldest first. The last is the current spec' })
  entries!: HistoryEntryDto[];
}

export class UndoRequestDto {
  @Field('integer', { optional: true, min: 1, description: 'Default: the last good spec' }) to?: number;
}
