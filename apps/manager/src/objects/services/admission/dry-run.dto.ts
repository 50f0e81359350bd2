import { Field } from '../../../api/routing/index.js';
import { FitDto } from '../../../scheduling/placement/fit.dto.js';

const kinds = ['service', 'network', 'secret', 'config'] as const;

export class PlannedPayloadDto {
  @Field('string') Name!: string;
  @Field('labels', { optional: true }) Labels?: Record<string, string>;
}

export class ServicePlanRequestDto {
  @Field(['object'], {
    description:
      'Specs in the format of POST /services/create, in the order of the writes. Each updates the service with its name, or creates it. Secrets and configs may be given by name alone',
  })
  services!: object[];
  @Field(['string'], { optional: true, description: 'The names of services to remove before the writes' })
  remove?: string[];
  @Field(['string'], { optional: true, description: 'The names of services to remove after the writes' })
  removeAfter?: string[];
  @Field(['object'], {
    optional: true,
    description: 'Networks to create first, in the format of POST /networks/create',
  })
  networks?: object[];
  @Field([PlannedPayloadDto], {
    optional: true,
    description: 'Secrets to create or replace first, without their content',
  })
  secrets?: PlannedPayloadDto[];
  @Field([PlannedPayloadDto], {
    optional: true,
    description: 'Configs to create or replace first, without their content',
  })
  configs?: PlannedPayloadDto[];
}

export class RefusalDto {
  @Field('string', { description: 'The error code that the write would fail with, such as forbidden' })
  code!: string;
  @Field('string') message!: string;
}

export class PlannedObjectDto {
  @Field('string', { values: kinds }) kind!: (typeof kinds)[number];
  @Field('string') name!: string;
  @Field([RefusalDto]) refusals!: RefusalDto[];
  @Field('string', {
    optional: true,
    description: "Why a stack's deployment would refuse the service, although a plain write would not",
  })
  deploymentRefusal?: string;
  @Field(['string']) warnings!: string[];
}

export class ServicePlanDto {
  @Field('boolean', { description: 'Whether every step would be accepted' }) admitted!: boolean;
  @Field([PlannedObjectDto], { description: 'One entry for each step' }) objects!: PlannedObjectDto[];
  @Field(['string'], { description: 'The names of the admitted services that would run on a schedule' })
  scheduled!: string[];
  @Field(FitDto, {
    optional: true,
    description:
      'Whether the tasks would fit on the nodes. Omitted if a step is refused, or if there are too many tasks to check',
  })
  fit?: FitDto;
}
