/** The backup target, its repositories, and backups of the cluster's state. */
import { Inject, Module } from '@nestjs/common';
import { HealthModule } from '../../problems/health/health.module.js';
import { ProblemWatch } from '../../problems/health/problem-watch.js';
import { VolumesModule } from '../volumes/volumes.module.js';
import { BackupController } from './backup.controller.js';
import { DailyBackupLoop } from './daily-backup.js';
import { RepositoriesController } from './repositories.controller.js';
import { RepositoryCheckLoop } from './repository-checks.js';
import { repositoryFindings } from './repository-records.js';
import { StateBackupLoop } from './state-backup-loop.js';
import { StateCapture } from './state-file.js';
import { TargetController } from './target.controller.js';

@Module({
  imports: [HealthModule, VolumesModule],
  controllers: [BackupController, RepositoriesController, TargetController],
  providers: [DailyBackupLoop, RepositoryCheckLoop, StateBackupLoop, StateCapture],
})
export class BackupModule {
  constructor(@Inject(ProblemWatch) watch: ProblemWatch) {
    watch.addSource(repositoryFindings);
  }
}
