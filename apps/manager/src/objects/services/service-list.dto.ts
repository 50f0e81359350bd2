import { Field } from '../../api/routing/index.js';
import { labelFilter, PageQueryDto, StorePageDto } from '../../api/routing/page.js';

const modes = ['replicated', 'global', 'replicated-job', 'global-job'];

export class ServiceQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Return only services whose name contains this text' })
  name?: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, values: modes }) mode?: string;
  @Field(['string'], { optional: true, description: labelFilter }) label?: string[];
}

export class ServiceSummaryDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, description: "The service's image. Omitted for a plugin service" })
  image?: string;
  @Field('string', { values: modes }) mode!: string;
  @Field('labels') labels!: Record<string, string>;
  @Field('boolean', { description: 'Whether the service runs on a schedule' }) isScheduled!: boolean;
  @Field('boolean', { description: 'Whether the autoscaler sets the number of replicas' })
  isAutoscaled!: boolean;
  @Field('boolean', { optional: true, description: 'True if a deployment has stopped the service' })
  isStopped?: boolean;
  @Field('integer') runningTasks!: number;
  @Field('integer') desiredTasks!: number;
  @Field('string', {
    optional: true,
    description: "The state of the latest update, as in Docker's UpdateStatus.State",
  })
  rollout?: string;
  @Field('boolean', {
    optional: true,
    description: 'True if the latest update is a rollback that somebody asked for',
  })
  isUndone?: boolean;
  @Field('string', { description: 'When the service was last updated, in RFC 3339 format' })
  updatedAt!: string;
}

export class ServicePageDto extends StorePageDto {
  @Field([ServiceSummaryDto]) items!: ServiceSummaryDto[];
}
