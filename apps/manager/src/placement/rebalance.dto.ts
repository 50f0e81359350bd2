import { Field } from '../api/routing/index.js';
import { moveStates } from './rebalance-tables.js';

export class PlannedMoveDto {
  @Field('string', { description: 'Such as web.2' }) task!: string;
  @Field('string', { description: 'Hostname' }) from!: string;
  @Field('string', { description: 'Hostname' }) to!: string;
  @Field('string') reason!: string;
}

export class TaskMoveDto extends PlannedMoveDto {
  @Field('integer') number!: number;
  @Field('string') startedAt!: string;
  @Field('string', { values: moveStates }) state!: (typeof moveStates)[number];
  @Field('string', { optional: true }) error?: string;
}

export class SkippedServiceDto {
  @Field('string') service!: string;
  @Field('string') reason!: string;
}

export class RebalancePlanDto {
  @Field([PlannedMoveDto], { description: 'The first 1,000 at most' }) moves!: PlannedMoveDto[];
  @Field([SkippedServiceDto], { description: 'Replicated services that may not move' })
  skipped!: SkippedServiceDto[];
}

export class RebalanceStatusDto {
  @Field('boolean') auto!: boolean;
  @Field('integer', {
    optional: true,
    description: 'Set while a requested run lasts. Its moves have higher numbers',
  })
  requestedAfter?: number;
  @Field([TaskMoveDto], { description: 'The last 100, oldest first' }) moves!: TaskMoveDto[];
}

export class AutoRebalanceDto {
  @Field('boolean') enabled!: boolean;
}
