import { backupKinds, drillOutcomes } from '#libs/model';
import { copyRoles } from '#libs/orchestrator';
import { Field } from '../../api/routing/index.js';
import { PromotableDto, RestorableDto } from '../volumes/volumes.dto.js';
import { protections, type Protection } from './protection.js';
import { operationKinds, operationStates } from './tables.js';

export class BackupSummaryDto {
  @Field('string', { description: 'The instant that the backup shows' }) at!: string;
  @Field('string', { values: backupKinds }) kind!: (typeof backupKinds)[number];
  @Field('integer') sizeBytes!: number;
  @Field('integer', { description: 'How much the backup added to the target' }) addedBytes!: number;
  @Field('integer', { description: 'How long the containers were paused' }) pauseMs!: number;
}

export class VolumeBackupDto extends BackupSummaryDto {
  @Field('string', { description: "restic's ID of the snapshot" }) id!: string;
  @Field('string') volume!: string;
  @Field('string', { optional: true }) image?: string;
  @Field('boolean', { optional: true, description: 'Retention does not remove it' }) isKept?: boolean;
  @Field('string', {
    description: 'Retention works inside one line. It begins with the ID of the cluster that wrote it',
  })
  line!: string;
  @Field('string', { optional: true, description: 'The machine that made the backup' }) host?: string;
  @Field('string', {
    optional: true,
    values: drillOutcomes,
    description: 'In a list: the result of its last drill, if it is among the last ten that had one',
  })
  drill?: (typeof drillOutcomes)[number];
}

export class VolumeBackupListDto {
  @Field([VolumeBackupDto], { description: 'Complete backups, oldest first' }) backups!: VolumeBackupDto[];
}

export class BackupFailureDto {
  @Field('string') at!: string;
  @Field('string') error!: string;
}

export class DrillDto {
  @Field('string') at!: string;
  @Field('string', {
    values: drillOutcomes,
    description: '`restored`: the files are right, but nothing was started on them',
  })
  result!: (typeof drillOutcomes)[number];
  @Field('boolean', {
    optional: true,
    description: 'With `restored`: the files were downloaded and verified, but not stored',
  })
  wasOnlyRead?: boolean;
  @Field('string', { optional: true, description: 'Why the drill failed or started nothing' })
  detail?: string;
}

export class VolumeBackupStateDto {
  @Field('string') volume!: string;
  @Field(['string']) services!: string[];
  @Field('string', { optional: true }) node?: string;
  @Field('boolean') isPinned!: boolean;
  @Field('string', { optional: true }) schedule?: string;
  @Field('string', { optional: true }) nextAt?: string;
  @Field('boolean') isLate!: boolean;
  @Field('string', {
    optional: true,
    values: protections,
    description:
      'Whether the target can give the volume back, or else the most serious reason why that is not sure',
  })
  protection?: Protection;
  @Field('string', {
    optional: true,
    description: 'A sign that data was lost. No backup is removed meanwhile',
  })
  doubt?: string;
  @Field(RestorableDto, { optional: true, description: 'The newest good backup that the cluster knows of' })
  restorable?: RestorableDto;
  @Field('string', { optional: true, values: operationKinds }) running?: (typeof operationKinds)[number];
  @Field(BackupSummaryDto, { optional: true }) lastBackup?: BackupSummaryDto;
  @Field(BackupFailureDto, { optional: true, description: 'Set if the latest attempt failed' })
  failure?: BackupFailureDto;
  @Field(DrillDto, { optional: true }) lastDrill?: DrillDto;
  @Field(['string'], { optional: true, description: 'The services whose scheduled drills test the volume' })
  drillServices?: string[];
  @Field('boolean', { optional: true, description: 'The last restore has replaced data, which was kept' })
  hasReplacedData?: boolean;
}

export class VolumeBackupStateListDto {
  @Field('boolean') hasTarget!: boolean;
  @Field([VolumeBackupStateDto]) volumes!: VolumeBackupStateDto[];
}

export class DataCopyDto {
  @Field('string', { description: "The volume's name on that node" }) name!: string;
  @Field('string') node!: string;
  @Field('string', {
    values: copyRoles,
    description:
      '`stand-in`: a task ran there away from its data. `moved`: left behind by a move. `replaced`: set aside by a restore. `snapshot`: taken before a deployment. `diverged`: left behind by a promotion',
  })
  role!: (typeof copyRoles)[number];
  @Field('boolean') isReachable!: boolean;
  @Field('string', { optional: true, description: 'The time of a snapshot, in RFC 3339 format' })
  takenAt?: string;
  @Field('string', { optional: true, description: "The image that wrote a snapshot's data" }) image?: string;
  @Field('integer', {
    optional: true,
    description: 'The disk space used. Omitted if the node did not answer',
  })
  sizeBytes?: number;
}

export class VolumeDataDto {
  @Field([DataCopyDto]) copies!: DataCopyDto[];
  @Field(PromotableDto, { optional: true }) standby?: PromotableDto;
  @Field(RestorableDto, { optional: true, description: 'The newest good backup' }) backup?: RestorableDto;
  @Field('string', {
    optional: true,
    description: 'Why the target could not be read. `backup` is then the last one known',
  })
  targetError?: string;
  @Field('string', {
    optional: true,
    description: "The backup that the volume's last restore used. Empty after an undo",
  })
  restoredBackupId?: string;
  @Field(['string'], {
    optional: true,
    description: 'If no current copy can be reached: other nodes that have files in a volume of this name',
  })
  otherNodes?: string[];
  @Field(['string'], {
    optional: true,
    description: 'The volumes that must be on the same node as this one, and are now',
  })
  together?: string[];
}

export class DrillQueryDto {
  @Field('string', { optional: true, description: 'The service to start, if several mount the volume' })
  service?: string;
}

export class BackupQueryDto {
  @Field('boolean', {
    optional: true,
    description:
      'The present data is right although it looks like a loss, so that old backups may expire again',
  })
  accept?: boolean;
}

export class UndoDto {
  @Field('string') volume!: string;
  @Field('string', { description: 'The volume that has the earlier data' }) fromVolume!: string;
  @Field('string') restoredAt!: string;
}

export class RestoreRequestDto {
  @Field(['string']) volumes!: string[];
  @Field('string', {
    optional: true,
    description: 'Use the latest backup up to this time (ISO 8601), or at least this old (`2h`)',
  })
  at?: string;
  @Field('string', { optional: true, description: "Use this line instead of the cluster's own" })
  line?: string;
  @Field('string', { optional: true, description: 'Restore one volume into a new volume of this name' })
  as?: string;
  @Field('string', { optional: true }) node?: string;
  @Field(['string'], {
    optional: true,
    description:
      'Use only the backups with these IDs, such as those of a confirmed plan. An ID may be shortened',
  })
  backupIds?: string[];
  @Field('string', {
    optional: true,
    description: 'Ignored. The cluster finds the last good backup by itself',
  })
  goodBackupId?: string;
  @Field('boolean', { optional: true, description: 'Bring back the data that the last restore has replaced' })
  undo?: boolean;
  @Field(['string'], {
    optional: true,
    description: 'With `undo`: bring back these volumes instead, which earlier restores have set aside',
  })
  replacedVolumes?: string[];
}

export class RestorePlanDto {
  @Field('string') node!: string;
  @Field('string') nodeId!: string;
  @Field([VolumeBackupDto]) backups!: VolumeBackupDto[];
  @Field([UndoDto], { optional: true, description: 'What an undo uses instead of backups' })
  undoes?: UndoDto[];
  @Field(['string'], { description: 'The services that are stopped for the swap' }) services!: string[];
  @Field(['string']) warnings!: string[];
  @Field('boolean', { optional: true, description: 'The volumes have no present data that could be kept' })
  isLost?: boolean;
}

export class BackupResultDto extends BackupSummaryDto {
  @Field('string') volume!: string;
  @Field('string', { optional: true, description: 'Why old backups could not be removed' })
  cleanupError?: string;
  @Field('string', { optional: true, description: 'Something unusual, such as the start of a new line' })
  notice?: string;
}

export class VolumeOperationDto {
  @Field('string', { optional: true, description: 'For a drill: the service that it tests' })
  service?: string;
  @Field('string') id!: string;
  @Field('string', { values: operationKinds }) kind!: (typeof operationKinds)[number];
  @Field(['string']) volumes!: string[];
  @Field('string', { values: operationStates }) state!: (typeof operationStates)[number];
  @Field('string', { optional: true }) error?: string;
  @Field('string', { optional: true, description: 'Such as `data-damaged` or `not-found`' })
  errorCode?: string;
  @Field([BackupResultDto]) backups!: BackupResultDto[];
  @Field(DrillDto, { optional: true }) drill?: DrillDto;
  @Field(['string'], { description: "For a restore: the time of each volume's backup" })
  restoredFrom!: string[];
  @Field(['string'], { description: 'The new names of the volumes that a restore has replaced' })
  replacedVolumes!: string[];
  @Field(['string'], { description: 'After a restore: the tasks that do not run yet, each with its state' })
  waitingTasks!: string[];
  @Field('boolean', { description: 'One of these tasks will not start without help' }) needsUser!: boolean;
  @Field(['string'], { optional: true, description: 'After a restore: the tasks that have failed since' })
  failedTasks?: string[];
  @Field('boolean', {
    optional: true,
    description: 'After a restore: whether any task should run on the data now',
  })
  hasTasks?: boolean;
  @Field(['string'], {
    optional: true,
    description: 'After a restore: the IDs of the tasks that run on the data',
  })
  runningTasks?: string[];
  @Field('integer', {
    optional: true,
    description:
      'After a restore: how long the tasks must run, which is the longest monitor time of their services',
  })
  monitorMs?: number;
  @Field('string', { optional: true, description: 'The node of a restore' }) node?: string;
  @Field('string', { optional: true, description: 'After a restore: how to go back to the earlier data' })
  undoCommand?: string;
}
