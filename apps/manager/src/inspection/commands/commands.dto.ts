import { Field } from '../../api/routing/index.js';

export class TerminalSizeDto {
  @Field('integer', { min: 1, max: 65_535 }) rows!: number;
  @Field('integer', { min: 1, max: 65_535 }) columns!: number;
}

export class ExecCommandDto {
  @Field(['string']) command!: string[];
  @Field(['string'], { optional: true, description: 'Additional variables, as NAME=VALUE' }) env?: string[];
  @Field('string', { optional: true }) user?: string;
  @Field(TerminalSizeDto, { optional: true, description: 'Absent: the command gets pipes' })
  terminal?: TerminalSizeDto;
}

export class RunCommandDto extends ExecCommandDto {
  @Field('string', { optional: true, description: 'Replaces the entrypoint. An empty string clears it' })
  entrypoint?: string;
  @Field('boolean', {
    optional: true,
    description: 'Mount volumes as the service does, instead of read-only',
  })
  write?: boolean;
  @Field('boolean', {
    optional: true,
    description: 'Run the current spec even if it is not proven. The default is the last version that worked',
  })
  latest?: boolean;
}

export class ForwardPortDto {
  @Field('integer', { min: 1, max: 65_535 }) port!: number;
  @Field('boolean', { optional: true, description: "Check the caller's permission, and connect to nothing" })
  dryRun?: boolean;
}
