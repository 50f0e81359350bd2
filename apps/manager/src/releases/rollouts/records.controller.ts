import { EnxameError, type ClusterStore } from '#libs/model';
import { rolloutsAround, serviceOfRollout } from '#libs/orchestrator';
import { Controller, Get, Inject, Param, Query } from '@nestjs/common';
import { storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, requireInScope, type Access } from '../../api/routing/index.js';
import { RolloutRecordDto, RolloutWaitQueryDto } from './rollouts.dto.js';
import { presentRecord } from './rollouts.presenter.js';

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
    const untilMs = performance.now() + wait * 1000;
    for (;;) {
      const record = this.#read(access, id);
      const leftMs = untilMs - performance.now();
      if (record.state !== 'running' || leftMs <= 0) return record;
      await this.#changeOf(serviceOfRollout(id), leftMs);
    }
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

  /** Resolves when the service changes or the timeout expires. */
  #changeOf(serviceId: string, timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        clearTimeout(timer);
        unwatch();
        resolve();
      };
      const timer = setTimeout(finish, Math.ceil(timeoutMs)).unref();
      const unwatch = this.store.watch(({ changes }) => {
        if (changes.some(({ table, id }) => table === 'services' && id === serviceId)) finish();
      });
    });
  }
}
