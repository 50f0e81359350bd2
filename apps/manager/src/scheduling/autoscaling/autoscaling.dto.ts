import { scaleMetrics, type ScaleMetric } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';
import { PageDto, PageQueryDto } from '../../api/routing/page.js';

export class AutoscalingQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Return only the service with this name or ID' })
  service?: string;
  @Field(['string'], { optional: true, description: 'Return only services in these stacks' })
  stack?: string[];
}

export class ScaleTargetDto {
  @Field('string', { values: scaleMetrics }) metric!: ScaleMetric;
  @Field('number', { description: 'The target value per task. A percentage for `cpu` and `memory`' })
  target!: number;
  @Field('number', {
    optional: true,
    description: 'The current value, in the same unit as the target. Omitted if there are no samples',
  })
  current?: number;
}

export class ScaleDecisionDto {
  @Field('string', { description: 'When the replica count changed, in ISO 8601 format' }) time!: string;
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
  @Field('string', { description: 'Why the replica count is or is not changing' }) status!: string;
  @Field([ScaleTargetDto]) targets!: ScaleTargetDto[];
  @Field([ScaleDecisionDto], { description: 'The last ten changes to the replica count, newest first' })
  decisions!: ScaleDecisionDto[];
}

export class AutoscalingPageDto extends PageDto {
  @Field([AutoscalingDto]) items!: AutoscalingDto[];
}
