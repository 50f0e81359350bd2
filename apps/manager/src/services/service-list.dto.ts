import { Field } from '../api/routing/index.js';
import { labelFilter, PageQueryDto, StorePageDto } from '../api/routing/page.js';

const modes = ['replicated', 'global', 'replicated-job', 'global-job'];

export class ServiceQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Part of the name' }) name?: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, values: modes }) mode?: string;
  @Field(['string'], { optional: true, description: labelFilter }) label?: string[];
}

export class ServiceSummaryDto {
  @Field('string') id!: string;
  @Field('string') name!: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, description: 'Absent for a plugin' }) image?: string;
  @Field('string', { values: modes }) mode!: string;
  @Field('labels') labels!: Record<string, string>;
  @Field('integer') runningTasks!: number;
  @Field('integer') desiredTasks!: number;
  @Field('string', { optional: true, description: "Docker's UpdateStatus.State" }) rollout?: string;
  @Field('string', { description: 'RFC 3339' }) updatedAt!: string;
}

export class ServicePageDto extends StorePageDto {
  @Field([ServiceSummaryDto]) items!: ServiceSummaryDto[];
}
