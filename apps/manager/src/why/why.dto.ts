import { Field } from '../api/routing/index.js';

const causeKinds = [
  'image',
  'exit',
  'out-of-memory',
  'unhealthy',
  'start',
  'port',
  'no-node',
  'volume',
  'dependency',
  'starting',
  'rollout',
  'placement',
  'schedule',
] as const;

export class SuggestionDto {
  @Field('string') text!: string;
  @Field('string', { optional: true, description: 'Words in capitals are for the user to fill in' })
  command?: string;
}

export class CauseDto {
  @Field('string', { values: causeKinds }) kind!: (typeof causeKinds)[number];
  @Field('string') message!: string;
  @Field('string', { optional: true, description: 'Such as web.2' }) task?: string;
  @Field('string', { optional: true, description: 'Hostname' }) node?: string;
  @Field(['string'], { description: "Such as each node's reason to refuse the task" }) details!: string[];
  @Field(['string'], { description: "The task's last output. Empty for viewers" }) logLines!: string[];
  @Field([SuggestionDto], { description: 'The most likely fix first' }) suggestions!: SuggestionDto[];
}

export class ExplanationDto {
  @Field('string') service!: string;
  @Field('boolean', { description: 'True if there are no causes' }) asDeclared!: boolean;
  @Field('string') summary!: string;
  @Field([CauseDto]) causes!: CauseDto[];
}
