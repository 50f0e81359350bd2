import { nodeStates } from '#libs/model';
import { Field } from '../../api/routing/index.js';
import { labelFilter, PageQueryDto, StorePageDto } from '../../api/routing/page.js';

const nodeRoles = ['manager', 'worker'];
const availabilities = ['active', 'pause', 'drain'];

export class NodeQueryDto extends PageQueryDto {
  @Field('string', { optional: true, description: 'Return only nodes whose host name contains this text' })
  name?: string;
  @Field('string', { optional: true, values: nodeRoles }) role?: string;
  @Field('string', { optional: true, values: nodeStates }) state?: string;
  @Field('string', { optional: true, values: availabilities }) availability?: string;
  @Field(['string'], { optional: true, description: labelFilter }) label?: string[];
}

export class NodeSummaryDto {
  @Field('string') id!: string;
  @Field('string', { description: "The node's host name" }) name!: string;
  @Field('string') address!: string;
  @Field('string', { values: nodeRoles }) role!: string;
  @Field('boolean') leader!: boolean;
  @Field('string', { values: nodeStates }) state!: string;
  @Field('string', { values: availabilities }) availability!: string;
  @Field('labels') labels!: Record<string, string>;
  @Field('string') engineVersion!: string;
  @Field('number') cpus!: number;
  @Field('integer') memoryBytes!: number;
}

export class NodePageDto extends StorePageDto {
  @Field([NodeSummaryDto]) items!: NodeSummaryDto[];
}
