import { Field } from '../api/routing/index.js';

export class FitRequestDto {
  @Field(['object'], {
    description: 'Service specs as for POST /services/create. Each replaces the service of its name',
  })
  services!: object[];
  @Field(['string'], { optional: true, description: 'Names of services to count as removed' })
  remove?: string[];
}

export class NodeTasksDto {
  @Field('string', { description: 'Hostname' }) node!: string;
  @Field('integer') tasks!: number;
}

export class ServiceFitDto {
  @Field('string') name!: string;
  @Field('boolean') fits!: boolean;
  @Field('integer', { description: 'Tasks that run at the same time' }) wanted!: number;
  @Field('integer') placed!: number;
  @Field([NodeTasksDto], { description: 'One possible placement' }) nodes!: NodeTasksDto[];
  @Field('string', { optional: true }) reason?: string;
  @Field(['string'], { description: "Each node's reason to refuse the remaining tasks" }) details!: string[];
}

export class FitDto {
  @Field('boolean') fits!: boolean;
  @Field([ServiceFitDto]) services!: ServiceFitDto[];
}
