import type { ClusterStore, ClusterView } from '#libs/model';
import { findMoves } from '#libs/scheduler';
import { Body, Controller, Get, HttpCode, Inject, Post, Put } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { storeToken } from '../../api/edge/providers.js';
import { Operation, Permission } from '../../api/routing/index.js';
import { selectServices } from './movable.js';
import {
  AutoRebalanceDto,
  RebalancePlanDto,
  RebalanceStatusDto,
  type PlannedMoveDto,
} from './rebalance.dto.js';
import { changeState, movesIn, rebalanceState } from './rebalance-tables.js';

const plannedMovesMax = 1_000;

@Controller('enxame/v1/rebalance')
export class RebalanceController {
  constructor(@Inject(storeToken) private readonly store: ClusterStore) {}

  @Get()
  @Permission('viewer')
  @Operation({
    summary: 'Show whether automatic rebalancing is on, and list the latest task moves',
    response: RebalanceStatusDto,
  })
  getRebalance(): RebalanceStatusDto {
    return presentStatus(this.store.view());
  }

  @Get('plan')
  @Permission('viewer')
  @Operation({ summary: 'List the moves that rebalancing would make now', response: RebalancePlanDto })
  planRebalance(): RebalancePlanDto {
    const view = this.store.view();
    const { movable, skipped } = selectServices(view);
    const moves: PlannedMoveDto[] = [];
    for (const { task, from, to, reason } of findMoves(view, movable, () => true)) {
      const name = `${view.services.get(task.serviceId)!.spec.Name}.${task.slot}`;
      moves.push({ task: name, from: from.description.hostname, to: to.description.hostname, reason });
      if (moves.length === plannedMovesMax) break;
    }
    return { moves, skipped };
  }

  @Post()
  @HttpCode(202)
  @Permission('operator')
  @Operation({ summary: 'Start moving tasks until they are spread evenly', response: RebalanceStatusDto })
  async startRebalance(): Promise<RebalanceStatusDto> {
    let status!: RebalanceStatusDto;
    await proposeInSequence(this.store, () => {
      const view = this.store.view();
      status = presentStatus(view);
      // A second request joins the one in progress.
      status.requestedAfter ??= status.moves.findLast(({ state }) => state !== 'moving')?.number ?? 0;
      return [changeState(view, { requestedAfter: status.requestedAfter })];
    });
    return status;
  }

  @Put('auto')
  @Permission('admin')
  @Operation({ summary: 'Turn automatic rebalancing on or off', response: AutoRebalanceDto })
  async setAutoRebalance(@Body() { enabled }: AutoRebalanceDto): Promise<AutoRebalanceDto> {
    await proposeInSequence(this.store, () => [changeState(this.store.view(), { auto: enabled })]);
    return { enabled };
  }
}

function presentStatus(view: ClusterView): RebalanceStatusDto {
  const { auto = false, requestedAfter } = rebalanceState(view) ?? {};
  const moves = movesIn(view).map(
    ({ number, service, slot, from, to, reason, state, error, createdAtMs }) => ({
      number,
      task: `${service}.${slot}`,
      from,
      to,
      reason,
      startedAt: new Date(createdAtMs).toISOString(),
      state,
      error,
    }),
  );
  return { auto, requestedAfter, moves };
}
