import type { ClusterStore } from '#libs/model';
import { volumeLocations } from '#libs/orchestrator';
import { Body, Controller, Delete, Get, HttpCode, Inject, Param, Post, Put } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import { VolumeHomesService } from './volume-homes.service.js';
import {
  HomeRequestDto,
  VolumeHomeListDto,
  MoveDto,
  MoveRequestDto,
  VolumeListDto,
  VolumeLocationListDto,
} from './volumes.dto.js';
import { presentLocation } from './volumes.presenter.js';
import { VolumesService } from './volumes.service.js';

@Controller('enxame/v1')
export class VolumesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(VolumesService) private readonly volumes: VolumesService,
    @Inject(VolumeHomesService) private readonly homes: VolumeHomesService,
  ) {}

  @Get('volumes')
  @Permission('viewer')
  @Operation({ summary: 'List the volumes on all nodes', response: VolumeListDto })
  listVolumes(): Promise<VolumeListDto> {
    return this.volumes.list();
  }

  @Post('volumes/:name/move')
  @HttpCode(202)
  @Permission('admin')
  @Operation({ summary: 'Start moving a local volume and its tasks to another node', response: MoveDto })
  moveVolume(@Param('name') name: string, @Body() request: MoveRequestDto): Promise<MoveDto> {
    return this.volumes.move(name, request);
  }

  @Get('volumes/:name/move')
  @Permission('viewer')
  @Operation({ summary: "Get the progress of a volume's latest move", response: MoveDto })
  getVolumeMove(@Param('name') name: string): MoveDto {
    return this.volumes.showMove(name);
  }

  @Delete('volumes/:name/move')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Cancel a volume move. The tasks restart on the source node' })
  cancelVolumeMove(@Param('name') name: string): Promise<void> {
    return this.volumes.cancelMove(name);
  }

  @Get('volume-homes')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'List the local volumes of services, each with its node',
    response: VolumeHomeListDto,
  })
  async listVolumeHomes(@Caller() access: Access): Promise<VolumeHomeListDto> {
    return {
      homes: await this.homes.list(access),
      ...this.homes.anonymousVolumes(access),
    };
  }

  @Put('volume-homes/:name')
  @HttpCode(204)
  @Permission('admin')
  @Operation({
    summary: "Make all tasks use one node's copy of a pinned volume. No data is copied or deleted",
  })
  setVolumeHome(@Param('name') name: string, @Body() { node }: HomeRequestDto): Promise<void> {
    return this.volumes.use(name, node);
  }

  @Get('volume-locations')
  @Permission('viewer')
  @Operation({
    summary: 'List which node holds the local volumes of each service replica',
    response: VolumeLocationListDto,
  })
  listVolumeLocations(): VolumeLocationListDto {
    const view = this.store.view();
    return { locations: Array.from(volumeLocations.rows(view).all(), (row) => presentLocation(view, row)) };
  }

  @Delete('volume-locations/:name')
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: "Forget which node has a volume's data. No data is deleted" })
  forgetVolumeLocation(@Param('name') name: string): Promise<void> {
    return this.volumes.forget(name);
  }
}
