import { EnxameError, type ClusterStore } from '#libs/model';
import { rolloutsAround, serviceOfRollout } from '#libs/orchestrator';
import { Controller, Get, Inject, Param, Query } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, requireInScope, type Access } from '../../api/routing/index.js';
import { RolloutRecordDto, RolloutWaitQueryDto } from './rollouts.dto.js';
import { presentRecord } from './rollouts.presenter.js';
import { untilStored } from '../until-stored.js';

@Controller('enxame/v1/rollouts')
export class RolloutRecordsController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get(':id')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Get the outcome of the rollout whose ID a write returned in the header Enxame-Rollout',
    response: RolloutRecordDto,
  })
  async getRolloutRecord(
    @Caller() access: Access,
    @Param('id') id: string,
    @Query() { wait = 0 }: RolloutWaitQueryDto,
  ): Promise<RolloutRecordDto> {
    const isRunning = (): boolean | undefined =>
      this.store
        .view()
        .services.get(serviceOfRollout(id))
        ?.rollouts?.some((each) => each.id === id && each.state === 'running');
    if (this.#read(access, id).state === 'running')
      await untilStored(this.store, wait * 1000, () => !isRunning());
    return this.#read(access, id);
  }

  #read(access: Access, id: string): RolloutRecordDto {
    const view = this.store.view();
    const found = rolloutsAround(view, id);
    const rollout = found?.rollouts.find((each) => each.id === id);
    if (found === undefined || rollout === undefined)
      throw new EnxameError('not-found', `rollout ${id} not found`);
    requireInScope(access, 'service', { TaskTemplate: {}, ...found.owner });
    return presentRecord(view, rollout);
  }
}
