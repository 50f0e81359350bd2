import { Field } from '../../api/routing/index.js';
import { eventLevels } from './event-record.js';

export class EventQueryDto {
  @Field('string', { optional: true, description: 'RFC 3339. The default is 24 hours before `until`' })
  since?: string;
  @Field('string', { optional: true, description: 'RFC 3339. The default is now' }) until?: string;
  @Field('string', {
    optional: true,
    description: 'The name of a service or stack, which may have been removed',
  })
  service?: string;
  @Field('boolean', { optional: true, description: 'Only failures, problems and their resolution' })
  problems?: boolean;
  @Field('integer', { optional: true, min: 1, max: 5_000, description: 'The default is 500' }) limit?: number;
}

export class StoredEventDto {
  @Field('string') id!: string;
  @Field('string', { description: 'When it last happened, in RFC 3339 format' }) time!: string;
  @Field('string', { description: 'When the first of the folded repeats happened' }) firstTime!: string;
  @Field('integer') count!: number;
  @Field('string', { description: 'Such as service, task, job, node or problem' }) kind!: string;
  @Field('string') name!: string;
  @Field('string', { values: eventLevels }) level!: (typeof eventLevels)[number];
  @Field('string') message!: string;
  @Field('string', { optional: true, description: "Who made the change. Omitted for the cluster's own work" })
  author?: string;
  @Field(['string'], { optional: true, description: 'May contain log lines, so viewers do not get them' })
  details?: string[];
  @Field('string', { optional: true }) service?: string;
  @Field('string', { optional: true }) node?: string;
}

export class EventListDto {
  @Field([StoredEventDto], { description: 'Newest first' }) events!: StoredEventDto[];
  @Field('boolean', { description: 'The range has older events beyond the limit' }) truncated!: boolean;
}

export class EventHoursQueryDto {
  @Field('boolean', {
    optional: true,
    description: 'The caller is a manager with events that this one should fetch',
  })
  hasNews?: boolean;
}

export class EventHoursDto {
  @Field('labels', { description: 'A checksum for each hour, such as 2026-03-01T12' }) digests!: Record<
    string,
    string
  >;
}

export class EventHourDto {
  @Field(['object']) records!: object[];
}
