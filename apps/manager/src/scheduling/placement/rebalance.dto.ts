import { Field } from '../../api/routing/index.js';
import { moveStates } from './rebalance-tables.js';

export class PlannedMoveDto {
  @Field('string', { description: "The task's name, such as web.2" }) task!: string;
  @Field('string', { description: 'The host name of the source node' }) from!: string;
  @Field('string', { description: 'The host name of the target node' }) to!: string;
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
  @Field([PlannedMoveDto], { description: 'The planned moves, limited to the first 1,000' })
  moves!: PlannedMoveDto[];
  @Field([SkippedServiceDto], { description: 'Replicated services whose tasks cannot be moved' })
  skipped!: SkippedServiceDto[];
}

export class RebalanceStatusDto {
  @Field('boolean') auto!: boolean;
  @Field('integer', {
    optional: true,
    description:
      'Set while a manually requested rebalance is running. Moves numbered higher than this value belong to that rebalance',
  })
  requestedAfter?: number;
  @Field([TaskMoveDto], { description: 'The last 100 moves, oldest first' }) moves!: TaskMoveDto[];
}

export class AutoRebalanceDto {
  @Field('boolean') enabled!: boolean;
}
