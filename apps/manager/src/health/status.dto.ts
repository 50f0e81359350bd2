import { Field } from '../api/routing/index.js';

export class FindingDto {
  @Field('string', { description: 'What is wrong, on what, and why' }) message!: string;
  @Field(['string'], { description: 'Evidence, such as an error or a log line' }) details!: string[];
  @Field(['string'], { description: 'Suggested commands, the most likely fix first' }) commands!: string[];
  @Field('string', { optional: true, description: 'Name of the service that it is about' }) service?: string;
  @Field(['string'], { optional: true, description: 'Names of the nodes that it is about' }) nodes?: string[];
}

export class DiskDto {
  @Field('string', { description: 'The host name' }) node!: string;
  @Field('integer') bytes!: number;
  @Field('integer') freeBytes!: number;
}

export class StatusDto {
  @Field([FindingDto]) problems!: FindingDto[];
  @Field([FindingDto], { description: 'Everything works, but could be safer' }) suggestions!: FindingDto[];
  @Field([DiskDto], { description: 'Where each responding node stores images and volumes' })
  disks!: DiskDto[];
}
