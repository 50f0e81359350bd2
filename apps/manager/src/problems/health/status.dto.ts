import { objectTypes, severities, type Severity } from '#libs/status';
import { Field } from '../../api/routing/index.js';

export class FindingObjectDto {
  @Field('string', { values: objectTypes }) type!: (typeof objectTypes)[number];
  @Field('string') name!: string;
}

class FindingFieldsDto {
  @Field('string', {
    description: 'Identifies the problem for as long as it lasts, such as tasks/service/web',
  })
  key!: string;
  @Field('string', { description: 'The kind of problem, such as tasks, requests or disk' }) check!: string;
  @Field(FindingObjectDto) object!: FindingObjectDto;
  @Field('string', { optional: true }) stack?: string;
  @Field('string', { optional: true, description: 'The unavailable node that causes the problem' })
  causeNode?: string;
  @Field('string', { optional: true, description: 'The key of the problem that explains this one' })
  causeKey?: string;
  @Field('boolean', { optional: true, description: 'The cause is an announced reboot' }) isPlanned?: boolean;
  @Field('boolean', { optional: true, description: 'It happened once, as a failed job does' })
  isEvent?: boolean;
  @Field('string', { optional: true, values: severities, description: 'Omitted while nothing is impaired' })
  severity?: Severity;
  @Field('string', { description: 'What is wrong, what is affected, and why' }) message!: string;
  @Field(['string'], { description: 'Evidence, such as an error or a log line' }) details!: string[];
  @Field(['string'], { optional: true, description: "Those of the details that quote a program's output" })
  quotes?: string[];
  @Field('string', { optional: true, description: 'The name of the affected service' }) service?: string;
  @Field(['string'], { optional: true, description: 'The names of the affected nodes' }) nodes?: string[];
}

export class FindingDto extends FindingFieldsDto {
  @Field(['string'], { description: 'Suggested commands, with the most likely fix first' })
  commands!: string[];
}

export class NodeCommandDto {
  @Field('string') command!: string;
  @Field('string', { optional: true, description: 'The address of the node on which the command must run' })
  address?: string;
}

export class ObservationDto extends FindingFieldsDto {
  @Field('string', { values: ['wrong', 'advice'] }) kind!: 'wrong' | 'advice';
  @Field('boolean', { optional: true, description: 'The service is running again' }) isPast?: boolean;
  @Field('integer', { optional: true, description: 'When it was first seen, in milliseconds since 1970' })
  beganAtMs?: number;
  @Field([NodeCommandDto]) commands!: NodeCommandDto[];
}

export class RestartsDto {
  @Field('string') service!: string;
  @Field('integer', {
    description: 'The tasks that crashed in the last 24 hours',
  })
  count!: number;
  @Field('integer', { description: 'How many of them ran out of memory' }) outOfMemory!: number;
  @Field('string', { description: 'The time of the last crash, in ISO 8601 format' }) lastAt!: string;
}

export class ObservationsDto {
  @Field([ObservationDto]) findings!: ObservationDto[];
  @Field([RestartsDto]) restarts!: RestartsDto[];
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
  @Field([RestartsDto], { description: 'The services whose tasks have crashed recently' })
  restarts!: RestartsDto[];
}
