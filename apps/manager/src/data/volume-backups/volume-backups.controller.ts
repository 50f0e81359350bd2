import { EnxameError, type ClusterStore, type ClusterView } from '#libs/model';
import { drillOfBackup, servicesMounting } from '#libs/orchestrator';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Query } from '@nestjs/common';
import { ActionPlanDto } from '../../api/action-plan.dto.js';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import {
  Caller,
  describeStacks,
  forbidden,
  inScope,
  Operation,
  Permission,
  type Access,
} from '../../api/routing/index.js';
import { targetOf } from '../backup/target-table.js';
import type { Clock } from '../../timing/clock.js';
import { checkName } from '../volumes/volume-access.js';
import { backupStates } from './backup-states.js';
import { NodeJobs } from './node-jobs.js';
import { backupOperations, recordOf } from './tables.js';
import { noticeVanished } from './target-survey.js';
import {
  BackupQueryDto,
  DrillQueryDto,
  RestorePlanDto,
  VolumeDataDto,
  RestoreRequestDto,
  VolumeBackupListDto,
  VolumeBackupStateListDto,
  VolumeOperationDto,
} from './volume-backups.dto.js';
import { presentBackup, presentOperation, presentState } from './volume-backups.presenter.js';
import { VolumeBackupsService } from './volume-backups.service.js';
import { VolumeDataService } from './volume-data.service.js';

@Controller('enxame/v1')
export class VolumeBackupsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(VolumeBackupsService) private readonly backups: VolumeBackupsService,
    @Inject(VolumeDataService) private readonly data: VolumeDataService,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get('volume-backups')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List pinned and backed-up volumes, with their latest backup and drill',
    response: VolumeBackupStateListDto,
  })
  listVolumeBackupStates(@Caller() access: Access): VolumeBackupStateListDto {
    const view = this.store.view();
    return {
      hasTarget: targetOf(view) !== undefined,
      volumes: backupStates(view, this.clock.nowMs())
        .filter(({ volume }) => isVisible(view, access, volume))
        .map((state) => presentState(view, access, state)),
    };
  }

  @Get('volumes/:name/backups')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "Read a volume's backups from the backup target", response: VolumeBackupListDto })
  async listVolumeBackups(
    @Caller() access: Access,
    @Param('name') name: string,
  ): Promise<VolumeBackupListDto> {
    const view = this.store.view();
    requireVisible(view, access, name);
    const backups = await this.jobs.list(view, name);
    // Do not wait for this write, so that a slow or failed write does not affect the list.
    void noticeVanished(this.store, view, { volume: name, backups, nowMs: this.clock.nowMs() }).catch(
      () => undefined,
    );
    return {
      backups: backups.map((backup) => ({
        ...presentBackup(name, backup),
        drill: drillOfBackup(recordOf(view, name), backup),
      })),
    };
  }

  @Get('volumes/:name/data')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: "Find a volume's copies on the nodes and its newest good backup",
    response: VolumeDataDto,
  })
  getVolumeData(@Caller() access: Access, @Param('name') name: string): Promise<VolumeDataDto> {
    requireVisible(this.store.view(), access, name);
    return this.data.find(name);
  }

  @Get('volumes/:name/backup/plan')
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Show what a backup of a volume would do', response: ActionPlanDto })
  planVolumeBackup(@Caller() access: Access, @Param('name') name: string): Promise<ActionPlanDto> {
    return this.backups.planBackup(access, name);
  }

  @Post('volumes/:name/backup')
  @HttpCode(202)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Start a backup of a volume and of the volumes that belong with it',
    response: VolumeOperationDto,
  })
  async backUpVolume(
    @Caller() access: Access,
    @Param('name') name: string,
    @Query() { accept }: BackupQueryDto,
  ): Promise<VolumeOperationDto> {
    return this.getVolumeOperation(
      access,
      await this.backups.request(access, 'backup', name, { isAccepted: accept || undefined }),
    );
  }

  @Post('volumes/:name/drill')
  @HttpCode(202)
  @Permission('deployer', { scoped: true })
  @Operation({ summary: "Start a test of a volume's latest backup", response: VolumeOperationDto })
  async drillVolume(
    @Caller() access: Access,
    @Param('name') name: string,
    @Query() { service }: DrillQueryDto,
  ): Promise<VolumeOperationDto> {
    return this.getVolumeOperation(access, await this.backups.request(access, 'drill', name, { service }));
  }

  @Post('volume-restores/plan')
  @HttpCode(200)
  @Permission('deployer', { scoped: true })
  @Operation({ summary: 'Show what a restore would do', response: RestorePlanDto })
  planVolumeRestore(@Caller() access: Access, @Body() request: RestoreRequestDto): Promise<RestorePlanDto> {
    return this.backups.planRestore(access, request);
  }

  @Post('volume-restores')
  @HttpCode(202)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Start restoring volumes. Their present data is kept under other names',
    response: VolumeOperationDto,
  })
  async restoreVolumes(
    @Caller() access: Access,
    @Body() request: RestoreRequestDto,
  ): Promise<VolumeOperationDto> {
    return this.getVolumeOperation(access, await this.backups.restore(access, request));
  }

  @Get('volume-operations/:id')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Get the state of a backup, drill or restore, until an hour after its end',
    response: VolumeOperationDto,
  })
  async getVolumeOperation(@Caller() access: Access, @Param('id') id: string): Promise<VolumeOperationDto> {
    const view = this.store.view();
    const operation = backupOperations.rows(view).get(id);
    if (!operation?.volumes.every((name) => isVisible(view, access, name)))
      throw new EnxameError('not-found', `volume operation ${id} not found`);
    const silentNodes = await this.backups.silentNodesOf(operation);
    return presentOperation(this.store.view(), access, operation, silentNodes);
  }

  @Delete('volumes/:name/operations')
  @HttpCode(204)
  @Permission('deployer', { scoped: true })
  @Operation({ summary: "Cancel a volume's unfinished backups, drills and restores" })
  cancelVolumeOperations(@Caller() access: Access, @Param('name') name: string): Promise<void> {
    return this.backups.cancel(access, name);
  }
}

function requireVisible(view: ClusterView, access: Access, volume: string): void {
  if (!isVisible(view, access, checkName(volume)))
    throw forbidden(
      access,
      `is limited to ${describeStacks(access)}, and volume ${volume} is outside that scope`,
    );
}

function isVisible(view: ClusterView, access: Access, volume: string): boolean {
  const services = servicesMounting(view, volume);
  return services.length === 0
    ? inScope(access, { Name: volume })
    : services.some(({ spec }) => inScope(access, spec));
}
