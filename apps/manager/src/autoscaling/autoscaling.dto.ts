import { scaleMetrics, type ScaleMetric } from '#libs/orchestrator';
import { Field } from '../api/routing/index.js';
import { PageDto, PageQueryDto } from '../api/routing/page.js';

export class AutoscalingQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Only the service with this name or id' }) service?: string;
  @Field(['string'], { optional: true, description: 'Only services of these stacks' }) stack?: string[];
}

export class ScaleTargetDto {
  @Field('string', { values: scaleMetrics }) metric!: ScaleMetric;
  @Field('number', { description: 'Per task. In percent for cpu and memory' }) target!: number;
  @Field('number', { optional: true, description: 'In the unit of the target. Absent without samples' })
  current?: number;
}

export class ScaleDecisionDto {
  @Field('string', { description: 'ISO 8601' }) time!: string;
  @Field('integer') from!: number;
  @Field('integer') to!: number;
  @Field('string') reason!: string;
}

export class AutoscalingDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field('integer') min!: number;
  @Field('integer') max!: number;
  @Field('integer') replicas!: number;
  @Field('integer') runningTasks!: number;
  @Field('string', { description: 'Why the count stays as it is, or why it is changing' }) status!: string;
  @Field([ScaleTargetDto]) targets!: ScaleTargetDto[];
  @Field([ScaleDecisionDto], { description: 'The last ten changes, newest first' })
  decisions!: ScaleDecisionDto[];
}

export class AutoscalingPageDto extends PageDto {
  @Field([AutoscalingDto]) items!: AutoscalingDto[];
}
