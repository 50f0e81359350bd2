import { Field } from '../../api/routing/index.js';

export class FitRequestDto {
  @Field(['object'], {
    description:
      'Service specs in the format of POST /services/create. In the check, each spec replaces any existing service with the same name',
  })
  services!: object[];
  @Field(['string'], { optional: true, description: 'The names of services to treat as removed' })
  remove?: string[];
}

export class NodeTasksDto {
  @Field('string', { description: "The node's host name" }) node!: string;
  @Field('integer') tasks!: number;
}

export class ServiceFitDto {
  @Field('string') name!: string;
  @Field('boolean') fits!: boolean;
  @Field('integer', { description: 'The number of tasks that the service needs to run at the same time' })
  wanted!: number;
  @Field('integer') placed!: number;
  @Field([NodeTasksDto], { description: 'One possible placement of the tasks on the nodes' })
  nodes!: NodeTasksDto[];
  @Field('string', { optional: true }) reason?: string;
  @Field(['string'], { description: 'Why each node cannot take the remaining tasks' }) details!: string[];
  @Field('string', {
    optional: true,
    description: "The error that the spec's labels would cause if you deployed the spec",
  })
  labelError?: string;
  @Field('boolean', {
    optional: true,
    description: 'The order is start-first, but the new task fits only once the only old one has stopped',
  })
  stopsFirst?: boolean;
}

export class FitDto {
  @Field('boolean') fits!: boolean;
  @Field([ServiceFitDto]) services!: ServiceFitDto[];
}
