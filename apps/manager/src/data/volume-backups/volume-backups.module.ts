/** Backups, drills and restores of volumes. `data/backup/` has the target and its keys, and the nodes run restic. */
import { Inject, Module } from '@nestjs/common';
import { HealthModule } from '../../problems/health/health.module.js';
import { ProblemWatch } from '../../problems/health/problem-watch.js';
import { VolumesModule } from '../volumes/volumes.module.js';
import { backupFindings } from './backup-findings.js';
import { BackupScheduler } from './backup-scheduler.js';
import { NodeJobs } from './node-jobs.js';
import { OperationRunner } from './operation-runner.js';
import { SingleBackupController } from './single-backup.controller.js';
import { TargetSurvey } from './target-survey.js';
import { VolumeBackupsController } from './volume-backups.controller.js';
import { VolumeBackupsService } from './volume-backups.service.js';
import { VolumeDataService } from './volume-data.service.js';

@Module({
  imports: [HealthModule, VolumesModule],
  controllers: [SingleBackupController, VolumeBackupsController],
  providers: [
    BackupScheduler,
    NodeJobs,
    OperationRunner,
    TargetSurvey,
    VolumeBackupsService,
    VolumeDataService,
  ],
})
export class VolumeBackupsModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch) {
    watch.addSource(backupFindings);
  }
}
