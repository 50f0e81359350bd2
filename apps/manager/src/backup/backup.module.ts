/** Backups of the cluster's state, on request and daily. */
import { Module } from '@nestjs/common';
import { BackupController } from './backup.controller.js';
import { DailyBackupLoop } from './daily-backup-loop.js';
import { StateBackupLoop } from './state-backup-loop.js';
import { TargetController } from './target.controller.js';

@Module({ controllers: [BackupController, TargetController], providers: [DailyBackupLoop, StateBackupLoop] })
export class BackupModule {}
