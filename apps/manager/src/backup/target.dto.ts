import { MaxLength } from 'class-validator';
import { Field } from '../api/routing/index.js';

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
}

export class BackupTargetStatusDto {
  @Field(BackupTargetDto, { optional: true }) target?: BackupTargetDto;
  @Field(['string'], {
    description: 'Volumes whose tasks wait for their data after a restore of the cluster',
  })
  lostVolumes!: string[];
}

export class RecoveryKeyDto {
  @Field('string') recoveryKey!: string;
}

export class NewBackupTargetDto extends BackupTargetDto {
  @Field('string') recoveryKey!: string;
}
