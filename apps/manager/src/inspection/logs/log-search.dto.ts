import { IsRFC3339, MaxLength } from 'class-validator';
import { Field } from '../../api/routing/index.js';

export class LogSearchQueryDto {
  @Field('string', { optional: true, description: 'Only lines after this RFC 3339 time' })
  @IsRFC3339()
  since?: string;
  @Field('string', { optional: true, description: 'Only lines before this RFC 3339 time' })
  @IsRFC3339()
  until?: string;
  @Field('string', {
    optional: true,
    description: 'Only lines that contain this text, of 500 characters at most',
  })
  @MaxLength(500)
  grep?: string;
  @Field('boolean', { optional: true, description: 'Match `grep` in upper and lower case' })
  ignoreCase?: boolean;
  @Field('integer', {
    optional: true,
    min: 0,
    max: 1_000,
    description: 'Also this many lines of the same task before and after each match',
  })
  context?: number;
  @Field('integer', { optional: true, min: 0, max: 10_000, description: 'Only the last lines that match' })
  tail?: number;
  @Field('boolean', { optional: true, description: 'Keep sending new lines' })
  follow?: boolean;
}

export class ServiceLogLineDto {
  @Field('string') time!: string;
  @Field('string') service!: string;
  @Field('integer', { description: '0 for a task of a global service' }) slot!: number;
  @Field('string') taskId!: string;
  @Field('string', { description: "The node's host name" }) node!: string;
  @Field('string', { values: ['stdout', 'stderr'] }) stream!: 'stdout' | 'stderr';
  @Field('string') text!: string;
}

export class MissingLogsDto {
  @Field('string', { description: "The node's host name" }) node!: string;
  @Field('string') reason!: string;
}

export class LogSearchBatchDto {
  @Field([ServiceLogLineDto], { description: 'Oldest first. Empty in keep-alive lines' })
  lines!: ServiceLogLineDto[];
  @Field(MissingLogsDto, { optional: true, description: 'A node whose lines are missing or incomplete' })
  missing?: MissingLogsDto;
  @Field('boolean', {
    optional: true,
    description: 'Set once, after the last line from the past. A stream that ends without it was cut off',
  })
  caughtUp?: boolean;
}
