import { moveStates } from '#libs/orchestrator';
import { Field } from '../api/routing/index.js';

export class VolumeDto {
  @Field('string') name!: string;
  @Field('string', { description: 'Hostname' }) node!: string;
  @Field('string') driver!: string;
  @Field('integer', {
    optional: true,
    description: 'Absent for NFS and plugin volumes, and if the node is unreachable',
  })
  sizeBytes?: number;
  @Field(['string'], { description: 'Service slots (db.1) and containers' }) usedBy!: string[];
}

export class UnreachableNodeDto {
  @Field('string') node!: string;
  @Field('string') reason!: string;
}

export class VolumeListDto {
  @Field([VolumeDto]) volumes!: VolumeDto[];
  @Field([UnreachableNodeDto], { description: 'Of these nodes, only volumes of services are listed' })
  unreachable!: UnreachableNodeDto[];
}

export class VolumeLocationDto {
  @Field('string') volume!: string;
  @Field('string') service!: string;
  @Field('integer') slot!: number;
  @Field('string', { description: 'The node that has the data' }) node!: string;
  @Field('string', {
    optional: true,
    description: 'A node on which the slot has run with another volume of this name',
  })
  standIn?: string;
  @Field('boolean', { description: 'The slot runs on the stand-in now' }) isDisplaced!: boolean;
}

export class VolumeLocationListDto {
  @Field([VolumeLocationDto]) locations!: VolumeLocationDto[];
}

export class MoveRequestDto {
  @Field('string', { description: 'Hostname or id of the target node' }) to!: string;
  @Field('string', { optional: true, description: 'Needed if the volume has data on several nodes' })
  from?: string;
  @Field('boolean', {
    optional: true,
    description: 'Rename a volume with data on the target instead of failing',
  })
  replace?: boolean;
}

export class WaitingTaskDto {
  @Field('string') name!: string;
  @Field('string') state!: string;
  @Field('string', { optional: true }) error?: string;
}

export class MoveDto {
  @Field('string') volume!: string;
  @Field('string') from!: string;
  @Field('string') to!: string;
  @Field('string', { values: moveStates }) state!: (typeof moveStates)[number];
  @Field('integer') copiedBytes!: number;
  @Field('integer', { description: 'An estimate' }) totalBytes!: number;
  @Field('string', { optional: true }) error?: string;
  @Field('string', { optional: true, description: 'New name of the volume that the target had' })
  replacedVolume?: string;
  @Field([WaitingTaskDto], { description: "The volume's tasks that are not running yet" })
  waitingTasks!: WaitingTaskDto[];
}
