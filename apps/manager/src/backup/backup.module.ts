/** Backups of the cluster's state, on request and daily. */
import { Module } from '@nestjs/common';
import { BackupController } from './backup.controller.js';
import { DailyBackupLoop } from './daily-backup-loop.js';

@Module({ controllers: [BackupController], providers: [DailyBackupLoop] })
export class BackupModule {}
