import { promotionStates } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';
import { WaitingTaskDto } from '../volumes/volumes.dto.js';
import { standbyConditions } from './standby-states.js';

export class StandbyDto {
  @Field(['string'], { description: 'The volumes that are copied as of one instant' }) volumes!: string[];
  @Field('string', { optional: true, description: 'The node that has the volumes' }) home?: string;
  @Field('string', { optional: true, description: 'The node that has the standby' }) node?: string;
  @Field('string', {
    values: standbyConditions,
    description: '`copying`: the first copy is being made. `needed`: the home is down or has lost the data',
  })
  condition!: (typeof standbyConditions)[number];
  @Field('string', { optional: true }) reason?: string;
  @Field('boolean', { optional: true, description: "The services cannot run on the standby's node" })
  isStranded?: boolean;
  @Field('string', { optional: true, description: 'The instant of the complete copy, if there is one' })
  copiedAt?: string;
  @Field('integer', { optional: true }) ageSeconds?: number;
  @Field('integer', { optional: true, description: 'Longer than the label says if the pauses require that' })
  intervalSeconds?: number;
  @Field('integer', { optional: true, description: 'How long the last round paused the services' })
  pauseMs?: number;
  @Field('integer', { optional: true, description: 'What the last round sent' }) sentBytes?: number;
  @Field('boolean', {
    optional: true,
    description: 'Whether it would take over by itself now. Omitted unless a service asks for that',
  })
  isAutomatic?: boolean;
  @Field('boolean', {
    optional: true,
    description: 'It awaits its first copy, a copy of data that was replaced, or its lease',
  })
  isCatchingUp?: boolean;
  @Field('integer', { optional: true, description: 'Grows with each promotion' }) epoch?: number;
}

export class StandbyListDto {
  @Field([StandbyDto]) standbys!: StandbyDto[];
}

export class PromotionPlanDto {
  @Field(['string']) volumes!: string[];
  @Field(['string'], { description: 'The services that move' }) services!: string[];
  @Field('string') from!: string;
  @Field('string') to!: string;
  @Field('string') copiedAt!: string;
  @Field('integer') ageSeconds!: number;
  @Field('string', {
    optional: true,
    description:
      'Why the writes since `copiedAt` would be lost. Omitted if the last changes can be sent first',
  })
  lossReason?: string;
  @Field('boolean', { description: 'Whether the old node may still be writing' }) needsOldNodeOff!: boolean;
  @Field(['string']) warnings!: string[];
}

export class PromotionRequestDto {
  @Field('boolean', { optional: true, description: 'Required if the plan has a `lossReason`' })
  acceptsLoss?: boolean;
  @Field('boolean', { optional: true, description: 'Required if the plan has `needsOldNodeOff`' })
  isOldNodeOff?: boolean;
}

export class PromotionDto {
  @Field(['string']) volumes!: string[];
  @Field('string') from!: string;
  @Field('string') to!: string;
  @Field('string', { values: promotionStates }) state!: (typeof promotionStates)[number];
  @Field('string', { optional: true, description: 'The operation that must end first' }) waitsFor?: string;
  @Field(['string'], { optional: true, description: 'The tasks that must exit first' })
  stoppingTasks?: string[];
  @Field('string', { optional: true }) error?: string;
  @Field('string', {
    optional: true,
    description: 'Set if the volumes leave `from` because a service could not start there',
  })
  refusal?: string;
  @Field('string', {
    optional: true,
    description: 'The writes after this time were lost. Omitted if none were',
  })
  lostSince?: string;
  @Field('integer', { optional: true, description: 'At most this many seconds of writes were lost' })
  lostSeconds?: number;
  @Field('boolean', {
    optional: true,
    description: 'The old home still looks for writes that a handover has missed',
  })
  isChecking?: boolean;
  @Field('string', {
    optional: true,
    description: 'What may have written on the old home after the last round',
  })
  lateWriter?: string;
  @Field(['string'], { description: 'The names under which the old node keeps its data' })
  divergedVolumes!: string[];
  @Field([WaitingTaskDto], { description: 'The tasks that use the volumes and are not running yet' })
  waitingTasks!: WaitingTaskDto[];
  @Field(['string'], { optional: true, description: 'The IDs of the tasks that run on the volumes' })
  runningTasks?: string[];
  @Field(['string'], {
    optional: true,
    description: 'The tasks that have crashed on the new home, each with its error',
  })
  failedTasks?: string[];
  @Field('integer', {
    optional: true,
    description: 'How long they must run, which is the longest monitor time of their services',
  })
  monitorMs?: number;
}
