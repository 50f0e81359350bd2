import { taskStateOrder } from '#libs/model';
import { Field } from '../../api/routing/index.js';
import { PageQueryDto, StorePageDto } from '../../api/routing/page.js';

const values = Object.keys(taskStateOrder);

export class TaskQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Return only tasks of the service with this name or ID' })
  service?: string;
  @Field('string', { optional: true, description: 'Return only tasks on the node with this name or ID' })
  node?: string;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, values }) state?: string;
  @Field('string', { optional: true, values }) desiredState?: string;
  @Field('boolean', {
    optional: true,
    description:
      'If true, return only tasks that have ended. If false, return only tasks that have not ended',
  })
  ended?: boolean;
  @Field('string', {
    optional: true,
    description:
      'Return only tasks whose name, state or node name contains this text. The search is case-insensitive',
  })
  search?: string;
  @Field('integer', {
    optional: true,
    min: 0,
    description:
      'The number of tasks to skip. With `offset`, tasks are ordered by name instead of ID. Ended tasks come last, most recently ended first. Requires `service` or `node`',
  })
  offset?: number;
}

export class TaskSummaryDto {
  @Field('string') id!: string;
  @Field('string', { description: "The task's name, which is also the name of its container" }) name!: string;
  @Field('string') serviceId!: string;
  @Field('string', {
    optional: true,
    description: "The ID of the task's node. Omitted until the task is scheduled",
  })
  nodeId?: string;
  @Field('string', { optional: true }) containerId?: string;
  @Field('string', { optional: true }) image?: string;
  @Field('boolean', {
    description: "Whether the task was created from an earlier version of its service's spec",
  })
  outdated!: boolean;
  @Field('string', { values }) state!: string;
  @Field('string', { values }) desiredState!: string;
  @Field('string', { optional: true }) error?: string;
  @Field('string', { description: 'When the task reached its current state, in RFC 3339 format' })
  since!: string;
}

export class TaskPageDto extends StorePageDto {
  @Field([TaskSummaryDto]) items!: TaskSummaryDto[];
  @Field('integer', {
    optional: true,
    description: 'The number of matching tasks. Returned only if `offset` is set',
  })
  total?: number;
}
