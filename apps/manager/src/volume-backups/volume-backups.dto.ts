import { backupKinds, drillOutcomes } from '#libs/model';
import { Field } from '../api/routing/index.js';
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
  @Field('string', {
    description: 'Retention works inside one line. It begins with the ID of the cluster that wrote it',
  })
  line!: string;
  @Field('string', { optional: true, description: 'The machine that made the backup' }) host?: string;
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
  @Field('string', { optional: true, values: operationKinds }) running?: (typeof operationKinds)[number];
  @Field(BackupSummaryDto, { optional: true }) lastBackup?: BackupSummaryDto;
  @Field(BackupFailureDto, { optional: true, description: 'Set if the latest attempt failed' })
  failure?: BackupFailureDto;
  @Field(DrillDto, { optional: true }) lastDrill?: DrillDto;
}

export class VolumeBackupStateListDto {
  @Field('boolean') hasTarget!: boolean;
  @Field([VolumeBackupStateDto]) volumes!: VolumeBackupStateDto[];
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
    description: 'Use only the backups with these IDs, such as those of a confirmed plan',
  })
  backupIds?: string[];
}

export class RestorePlanDto {
  @Field('string') node!: string;
  @Field('string') nodeId!: string;
  @Field([VolumeBackupDto]) backups!: VolumeBackupDto[];
  @Field(['string'], { description: 'The services that are stopped for the swap' }) services!: string[];
  @Field(['string']) warnings!: string[];
}

export class BackupResultDto extends BackupSummaryDto {
  @Field('string') volume!: string;
  @Field('string', { optional: true, description: 'Why old backups could not be removed' })
  cleanupError?: string;
  @Field('string', { optional: true, description: 'Something unusual, such as the start of a new line' })
  notice?: string;
}

export class VolumeOperationDto {
  @Field('string') id!: string;
  @Field('string', { values: operationKinds }) kind!: (typeof operationKinds)[number];
  @Field(['string']) volumes!: string[];
  @Field('string', { values: operationStates }) state!: (typeof operationStates)[number];
  @Field('string', { optional: true }) error?: string;
  @Field([BackupResultDto]) backups!: BackupResultDto[];
  @Field(DrillDto, { optional: true }) drill?: DrillDto;
  @Field(['string'], { description: "For a restore: the time of each volume's backup" })
  restoredFrom!: string[];
  @Field(['string'], { description: 'The new names of the volumes that a restore has replaced' })
  replacedVolumes!: string[];
  @Field(['string'], { description: 'After a restore: the tasks that do not run yet, each with its state' })
  waitingTasks!: string[];
  @Field('boolean', { description: 'One of these tasks will not start without help' }) needsUser!: boolean;
}
