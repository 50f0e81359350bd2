import { taskStateOrder } from '#libs/model';
import { Field } from '../api/routing/index.js';
import { PageQueryDto, StorePageDto } from '../api/routing/page.js';

const values = Object.keys(taskStateOrder);

export class TaskQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Name or id' }) service?: string;
  @Field('string', { optional: true, description: 'Name or id' }) node?: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, values }) state?: string;
  @Field('string', { optional: true, values }) desiredState?: string;
}

export class TaskSummaryDto {
  @Field('string') id!: string;
  @Field('string', { description: "Also its container's name" }) name!: string;
  @Field('string') serviceId!: string;
  @Field('string', { optional: true, description: 'Absent until the task is scheduled' }) nodeId?: string;
  @Field('string', { optional: true }) image?: string;
  @Field('string', { values }) state!: string;
  @Field('string', { values }) desiredState!: string;
  @Field('string', { optional: true }) error?: string;
  @Field('string', { description: 'When it reached its state, RFC 3339' }) since!: string;
}

export class TaskPageDto extends StorePageDto {
  @Field([TaskSummaryDto]) items!: TaskSummaryDto[];
}
