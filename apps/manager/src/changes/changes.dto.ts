import { Field } from '../api/routing/index.js';

const changeTypes = ['service', 'task', 'node', 'rollout'] as const;
const actions = ['create', 'update', 'remove'] as const;

export class ChangesQueryDto {
  @Field('integer', {
    optional: true,
    min: 0,
    description: 'The position of a list or of an earlier line. Default: now',
  })
  since?: number;
  @Field(['string'], { optional: true, values: changeTypes, description: 'Default: all' }) type?: string[];
}

export class ChangeDto {
  @Field('string', { values: changeTypes }) type!: (typeof changeTypes)[number];
  @Field('string', { values: actions }) action!: (typeof actions)[number];
  @Field('string', { description: "For a rollout, its service's id" }) id!: string;
  @Field('string', { description: "The node's host name, or the service's name" }) name!: string;
  @Field('string', { optional: true, description: 'Of a task, node or rollout' }) state?: string;
  @Field('string', { optional: true, description: 'Of a rollout' }) message?: string;
  @Field('integer', { optional: true, description: "Of a rollout: the new version's share of the traffic" })
  percent?: number;
  @Field('string', { optional: true, description: 'Of a task' }) desiredState?: string;
  @Field('string', { optional: true, description: 'Of a task' }) serviceId?: string;
  @Field('string', { optional: true, description: 'Of a task' }) nodeId?: string;
}

export class ChangeBatchDto {
  @Field('integer', { description: 'The same on every manager. Pass it as `since` to resume' })
  position!: number;
  @Field([ChangeDto], { description: 'Empty in the first line and in keep-alive lines' })
  changes!: ChangeDto[];
  @Field('boolean', {
    optional: true,
    description: 'Changes before this position were lost: read the lists again',
  })
  reset?: boolean;
}
