import { backupKinds } from '#libs/model';
import { moveStates } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';

export class VolumeDto {
  @Field('string') name!: string;
  @Field('string', { description: 'The host name of the node that has the volume' }) node!: string;
  @Field('string') driver!: string;
  @Field('integer', {
    optional: true,
    description:
      "The volume's size in bytes. Omitted for NFS and plugin volumes, and if the node is unreachable",
  })
  sizeBytes?: number;
  @Field(['string'], { description: 'The service slots (such as db.1) and containers that use the volume' })
  usedBy!: string[];
}

export class UnreachableNodeDto {
  @Field('string') node!: string;
  @Field('string') reason!: string;
}

export class VolumeListDto {
  @Field([VolumeDto]) volumes!: VolumeDto[];
  @Field([UnreachableNodeDto], {
    description: 'The nodes that could not be reached. For these nodes, only service volumes are listed',
  })
  unreachable!: UnreachableNodeDto[];
}

export class VolumeLocationDto {
  @Field('string') volume!: string;
  @Field('string') service!: string;
  @Field('integer') slot!: number;
  @Field('string', { description: 'The node that has the data' }) node!: string;
  @Field('string', {
    optional: true,
    description: 'Another node on which the slot has run, using a separate volume with the same name',
  })
  standIn?: string;
  @Field('boolean', { description: 'Whether the slot currently runs on the `standIn` node' })
  isDisplaced!: boolean;
}

export class VolumeLocationListDto {
  @Field([VolumeLocationDto]) locations!: VolumeLocationDto[];
}

export class VolumeCopyDto {
  @Field('string') node!: string;
  @Field('integer', {
    optional: true,
    description: 'The disk space used, up to a minute ago. Omitted if the node did not answer in time',
  })
  sizeBytes?: number;
}

export class VolumeFaultDto {
  @Field('string', { description: 'The node on which a task waits for the volume' }) node!: string;
  @Field('string', {
    optional: true,
    description:
      'Where the volume was moved to, if the node has only the old copy. Omitted if the volume is missing',
  })
  movedTo?: string;
}

export class RestorableDto {
  @Field('string', { optional: true }) id?: string;
  @Field('string') at!: string;
  @Field('string', { values: backupKinds }) kind!: (typeof backupKinds)[number];
  @Field('integer') sizeBytes!: number;
  @Field('string', { optional: true, description: 'The image that wrote the data' }) image?: string;
  @Field('string', { description: 'Names the backup in a sentence' }) description!: string;
  @Field('string', { description: 'The command that restores it' }) command!: string;
  @Field('string', {
    optional: true,
    description: 'A service whose dump is later, and may contain these files',
  })
  laterDumper?: string;
}

export class PromotableDto {
  @Field('string') node!: string;
  @Field('string', { description: 'The instant of the copy' }) at!: string;
  @Field('string', { description: 'The command that promotes it' }) command!: string;
  @Field('string', { optional: true, description: 'Set if promoting it brings back data that was replaced' })
  warning?: string;
}

export class VolumeHomeDto {
  @Field('string') volume!: string;
  @Field('string', {
    optional: true,
    description: 'The node that has the volume. Omitted until its first task is placed',
  })
  node?: string;
  @Field('boolean') isPinned!: boolean;
  @Field('boolean', { description: 'Whether a task has used the volume on that node' }) hasData!: boolean;
  @Field(['string'], { description: 'The services that mount the volume' }) services!: string[];
  @Field([VolumeCopyDto], {
    description: 'The separate directories of a volume that is split over several nodes. Otherwise empty',
  })
  copies!: VolumeCopyDto[];
  @Field(VolumeFaultDto, { optional: true }) fault?: VolumeFaultDto;
  @Field(RestorableDto, { optional: true, description: 'The newest good backup that the cluster knows of' })
  backup?: RestorableDto;
  @Field(PromotableDto, { optional: true, description: 'The standby, if it has a complete copy' })
  standby?: PromotableDto;
}

export class AnonymousPathsDto {
  @Field('string') service!: string;
  @Field(['string']) paths!: string[];
}

export class VolumeHomeListDto {
  @Field([VolumeHomeDto]) homes!: VolumeHomeDto[];
  @Field(['string'], {
    description: "The services whose replicas have anonymous volumes, including an image's VOLUME",
  })
  withAnonymousVolumes!: string[];
  @Field([AnonymousPathsDto], {
    optional: true,
    description: 'Where their running tasks mount those volumes, if their nodes report it',
  })
  anonymousPaths?: AnonymousPathsDto[];
}

export class HomeRequestDto {
  @Field('string', { description: 'The host name or ID of a node that has the volume' }) node!: string;
}

export class MoveRequestDto {
  @Field('string', { description: 'The host name or ID of the target node' }) to!: string;
  @Field('string', {
    optional: true,
    description: 'The source node. Required if the volume has data on several nodes',
  })
  from?: string;
  @Field('boolean', {
    optional: true,
    description:
      'Whether to rename a non-empty volume of the same name on the target node. If false, the move fails when such a volume exists',
  })
  replace?: boolean;
  @Field(['string'], {
    optional: true,
    description:
      'Further volumes to move at the same time. Those that services mount beside them always move too',
  })
  together?: string[];
}

export class WaitingTaskDto {
  @Field('string') name!: string;
  @Field('string') state!: string;
  @Field('string', { optional: true }) error?: string;
  @Field('boolean', {
    optional: true,
    description: 'True if the task waits until somebody does what `error` says',
  })
  needsUser?: boolean;
}

export class MoveDto {
  @Field('string') volume!: string;
  @Field('string') from!: string;
  @Field('string') to!: string;
  @Field('string', { values: moveStates }) state!: (typeof moveStates)[number];
  @Field('boolean', { optional: true, description: 'True while the tasks keep running during the copy' })
  isLive?: boolean;
  @Field('string', { optional: true, description: 'The operation that must end before the move starts' })
  waitsFor?: string;
  @Field('integer') copiedBytes!: number;
  @Field('integer', { description: 'The estimated total number of bytes to copy' }) totalBytes!: number;
  @Field('string', { optional: true }) error?: string;
  @Field('string', {
    optional: true,
    description: 'The new name of the volume that was replaced on the target node',
  })
  replacedVolume?: string;
  @Field(['string'], {
    optional: true,
    description: 'The volumes that move at the same time, on request or because services mount them together',
  })
  together?: string[];
  @Field([WaitingTaskDto], { description: 'The tasks that use the volume and are not running yet' })
  waitingTasks!: WaitingTaskDto[];
}
