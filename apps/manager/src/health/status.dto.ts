import { Field } from '../api/routing/index.js';

export class FindingDto {
  @Field('string', { description: 'What is wrong, what is affected, and why' }) message!: string;
  @Field(['string'], { description: 'Evidence, such as an error or a log line' }) details!: string[];
  @Field(['string'], { description: 'Suggested commands, with the most likely fix first' })
  commands!: string[];
  @Field('string', { optional: true, description: 'The name of the affected service' }) service?: string;
  @Field(['string'], { optional: true, description: 'The names of the affected nodes' }) nodes?: string[];
}

export class DiskDto {
  @Field('string', { description: "The node's host name" }) node!: string;
  @Field('integer') bytes!: number;
  @Field('integer') freeBytes!: number;
}

export class StatusDto {
  @Field([FindingDto]) problems!: FindingDto[];
  @Field([FindingDto], { description: 'Suggestions for making a working cluster safer' })
  suggestions!: FindingDto[];
  @Field([DiskDto], { description: 'The disk on which each responding node stores images and volumes' })
  disks!: DiskDto[];
}
