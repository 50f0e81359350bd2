import { Field } from '../routing/index.js';

const changeTypes = ['service', 'task', 'node', 'rollout'] as const;
const actions = ['create', 'update', 'remove'] as const;

export class ChangesQueryDto {
  @Field('integer', {
    optional: true,
    min: 0,
    description:
      'Stream changes after this position, taken from a list response or an earlier line of the stream. Defaults to the current position',
  })
  since?: number;
  @Field(['string'], {
    optional: true,
    values: changeTypes,
    description: 'The types of object to report. Defaults to all types',
  })
  type?: string[];
}

export class ChangeDto {
  @Field('string', { values: changeTypes }) type!: (typeof changeTypes)[number];
  @Field('string', { values: actions }) action!: (typeof actions)[number];
  @Field('string', { description: "The object's ID. For a rollout, this is the service's ID" }) id!: string;
  @Field('string', { description: "The node's host name, or the service's name" }) name!: string;
  @Field('string', { optional: true, description: 'The state of the task, node or rollout' }) state?: string;
  @Field('string', { optional: true, description: "The rollout's status message. Set only for rollouts" })
  message?: string;
  @Field('integer', {
    optional: true,
    description: "The new version's share of the traffic. Set only for rollouts",
  })
  percent?: number;
  @Field('string', { optional: true, description: "The task's desired state. Set only for tasks" })
  desiredState?: string;
  @Field('string', { optional: true, description: "The ID of the task's service. Set only for tasks" })
  serviceId?: string;
  @Field('string', { optional: true, description: "The ID of the task's node. Set only for tasks" })
  nodeId?: string;
}

export class ChangeBatchDto {
  @Field('integer', {
    description:
      'The position in the stream, which is the same on every manager. Pass it as `since` to resume',
  })
  position!: number;
  @Field([ChangeDto], {
    description: 'The changes in this batch. Empty in the first line and in keep-alive lines',
  })
  changes!: ChangeDto[];
  @Field('boolean', {
    optional: true,
    description: 'True if changes before this position were lost. In that case, fetch the lists again',
  })
  reset?: boolean;
}
