import { Field } from '../../api/routing/index.js';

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
  'requests',
  'route',
  'autoscaling',
  'crashes',
  'other',
] as const;

export class SuggestionDto {
  @Field('string') text!: string;
  @Field('string', {
    optional: true,
    description: 'A command to run',
  })
  command?: string;
}

export class CauseDto {
  @Field('string', { values: causeKinds }) kind!: (typeof causeKinds)[number];
  @Field('string') message!: string;
  @Field('string', { optional: true, description: "The task's name, such as web.2" }) task?: string;
  @Field('string', { optional: true, description: "The node's host name" }) node?: string;
  @Field(['string'], { description: 'Further details, such as why each node cannot take the task' })
  details!: string[];
  @Field(['string'], {
    description: "The task's last lines of output. Empty for callers with the viewer role",
  })
  logLines!: string[];
  @Field([SuggestionDto], { description: 'Suggested fixes, with the most likely fix first' })
  suggestions!: SuggestionDto[];
}

export class ExplanationDto {
  @Field('string') service!: string;
  @Field('boolean', {
    description: 'Whether the service is running as its spec describes. True if `causes` is empty',
  })
  asDeclared!: boolean;
  @Field('string') summary!: string;
  @Field([CauseDto]) causes!: CauseDto[];
}
