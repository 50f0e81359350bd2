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
  @Field('boolean', {
    optional: true,
    description: 'Only tasks that have ended, or only those that have not',
  })
  ended?: boolean;
  @Field('string', {
    optional: true,
    description: "Part of the name, the state or the node's name, in any case",
  })
  search?: string;
  @Field('integer', {
    optional: true,
    min: 0,
    description:
      'Skip this many and order by name instead, with ended tasks last and newest first. Needs `service` or `node`',
  })
  offset?: number;
}

export class TaskSummaryDto {
  @Field('string') id!: string;
  @Field('string', { description: "Also its container's name" }) name!: string;
  @Field('string') serviceId!: string;
  @Field('string', { optional: true, description: 'Absent until the task is scheduled' }) nodeId?: string;
  @Field('string', { optional: true }) containerId?: string;
  @Field('string', { optional: true }) image?: string;
  @Field('boolean', { description: "It was made from an earlier version of its service's spec" })
  outdated!: boolean;
  @Field('string', { values }) state!: string;
  @Field('string', { values }) desiredState!: string;
  @Field('string', { optional: true }) error?: string;
  @Field('string', { description: 'When it reached its state, RFC 3339' }) since!: string;
}

export class TaskPageDto extends StorePageDto {
  @Field([TaskSummaryDto]) items!: TaskSummaryDto[];
  @Field('integer', { optional: true, description: 'With `offset`: how many tasks match' }) total?: number;
}
