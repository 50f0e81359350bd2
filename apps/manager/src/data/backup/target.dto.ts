import { targetAccesses, type TargetAccess } from '#libs/restic';
import { MaxLength } from 'class-validator';
import { Field } from '../../api/routing/index.js';

export class SetBackupTargetDto {
  @MaxLength(1_000)
  @Field('string', {
    description: 's3:https://HOST/BUCKET, sftp:USER@HOST:/PATH, or a directory that all nodes share',
  })
  address!: string;
  @MaxLength(32_000)
  @Field('string', {
    optional: true,
    description: 'For S3, lines of NAME=VALUE. For SFTP, a private SSH key',
  })
  credentials?: string;
  @Field('string', { optional: true, description: 'The key of a target that already has backups' })
  recoveryKey?: string;
}

export class BackupTargetDto {
  @Field('string') address!: string;
  @Field('string', { optional: true, description: "The fingerprint of an SFTP server's host key" })
  hostKey?: string;
  @Field('string', {
    optional: true,
    description: "When the cluster's state was last backed up, in RFC 3339 format",
  })
  lastBackupAt?: string;
  @Field('string', { optional: true, description: 'Why the latest attempt failed' }) lastError?: string;
  @Field('boolean', { description: 'A requested backup of the state has not finished yet' })
  isPending!: boolean;
  @Field('string', {
    optional: true,
    values: targetAccesses,
    description: 'What the credentials may do. With `append-only`, Enxame removes no old backups',
  })
  access?: TargetAccess;
  @Field('string', { optional: true, description: "The line that this cluster's states are written to" })
  line?: string;
}

export class BackupTargetStatusDto {
  @Field(BackupTargetDto, { optional: true }) target?: BackupTargetDto;
  @Field(['string'], {
    description: 'Volumes whose tasks wait for their data after a restore of the cluster',
  })
  lostVolumes!: string[];
}

export class FormerKeyDto {
  @Field('string') address!: string;
  @Field('string') recoveryKey!: string;
}

const formerKeys = {
  optional: true,
  description: 'Earlier targets and their keys, if the key has ever changed',
};

export class RecoveryKeyDto {
  @Field('string') recoveryKey!: string;
  @Field([FormerKeyDto], formerKeys) formerKeys?: FormerKeyDto[];
}

export class NewBackupTargetDto extends BackupTargetDto {
  @Field('string') recoveryKey!: string;
  @Field([FormerKeyDto], formerKeys) formerKeys?: FormerKeyDto[];
}

export class RepositoryDto {
  @Field('string', { optional: true, description: "Default: the cluster's state and images" })
  volume?: string;
}

export class BackupLineDto {
  @Field('string') id!: string;
  @Field('string', { optional: true, description: 'The machine that made its latest backup' }) host?: string;
  @Field('boolean', { description: "This cluster's next backup continues it" }) isCurrent!: boolean;
  @Field('integer') backups!: number;
  @Field('string') latestAt!: string;
  @Field('integer', { description: 'The size of its latest backup' }) sizeBytes!: number;
}

export class BackupLineListDto {
  @Field([BackupLineDto], { description: 'The line that was written last comes last' })
  lines!: BackupLineDto[];
}

export class RemoveBackupsDto extends RepositoryDto {
  @Field(['string'], { description: 'Lines, or IDs of backups with at least 8 characters' }) ids!: string[];
  @Field('boolean', { optional: true, description: 'Only say what would be removed' }) dryRun?: boolean;
}

export class RemovedBackupDto {
  @Field('string') id!: string;
  @Field('string') line!: string;
  @Field('string') at!: string;
  @Field('integer') sizeBytes!: number;
}

export class RemovedBackupListDto {
  @Field([RemovedBackupDto]) backups!: RemovedBackupDto[];
  @Field(['string'], { optional: true }) warnings?: string[];
}

export class CheckBackupsDto extends RepositoryDto {
  @Field('boolean', { optional: true, description: 'Download and verify everything, instead of a sample' })
  readsAll?: boolean;
}

export class RepositoryCheckDto {
  @Field('string', { optional: true, description: 'Absent if the repository is sound' }) damage?: string;
}
