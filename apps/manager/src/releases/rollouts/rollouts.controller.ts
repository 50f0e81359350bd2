import { findService } from '#libs/docker-api';
import { rolloutHeader, type ClusterStore, type ClusterView, type Service } from '#libs/model';
import { findRollout } from '#libs/orchestrator';
import { Body, Controller, Get, HttpCode, Inject, Param, Post, Query, Res } from '@nestjs/common';
import type { FastifyReply } from 'fastify';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { storeToken } from '../../api/edge/providers.js';
import {
  authorOf,
  Caller,
  Operation,
  Permission,
  requireInScope,
  type Access,
} from '../../api/routing/index.js';
import { UpdatePlanDto } from '../../objects/services/admission/update-plan.dto.js';
import { ServiceWriter, type Written } from '../../objects/services/service-writer.js';
import { describePromotion } from './promotion-plan.js';
import { abortTarget, promotion, requireLatest, undoTarget } from './rollout-commands.js';
import { HistoryDto, NamedRolloutDto, RolloutDto, UndoRequestDto } from './rollouts.dto.js';
import { presentHistory, presentRecord, presentRollout } from './rollouts.presenter.js';

const aborting = (id: string | undefined) => (view: ClusterView, service: Readonly<Service>) => {
  requireLatest(service, id);
  return abortTarget(view, service);
};

@Controller('enxame/v1/services/:service')
export class RolloutsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ServiceWriter) private readonly writer: ServiceWriter,
  ) {}

  @Get('rollout')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "Get the progress of a service's latest rollout", response: RolloutDto })
  getRollout(@Caller() access: Access, @Param('service') reference: string): RolloutDto {
    return presentRollout(this.store.view(), this.#find(access, reference));
  }

  @Get('history')
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "List a service's last ten revisions", response: HistoryDto })
  listServiceHistory(@Caller() access: Access, @Param('service') reference: string): HistoryDto {
    return presentHistory(access, this.store.view(), this.#find(access, reference));
  }

  @Get('rollout/promote/plan')
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Show what promoting the new version would do', response: UpdatePlanDto })
  planRolloutPromotion(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Query() { id }: NamedRolloutDto,
  ): UpdatePlanDto {
    return describePromotion(access, this.store.view(), this.#find(access, reference, id));
  }

  @Post('rollout/promote')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Promote the new version in a canary or blue-green rollout',
    response: RolloutDto,
  })
  async promoteRollout(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Query() { id }: NamedRolloutDto,
  ): Promise<RolloutDto> {
    await proposeInSequence(this.store, () => [
      promotion(this.#find(access, reference, id), authorOf(access)),
    ]);
    return this.getRollout(access, reference);
  }

  @Get('rollout/abort/plan')
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Show what aborting an unfinished update would do', response: UpdatePlanDto })
  planRolloutAbort(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Query() { id }: NamedRolloutDto,
  ): UpdatePlanDto {
    return this.writer.describeRestore(access, reference, aborting(id));
  }

  @Post('rollout/abort')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Roll back an unfinished update', response: RolloutDto })
  async abortRollout(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Query() { id }: NamedRolloutDto,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<RolloutDto> {
    const written = await this.writer.restore(access, reference, aborting(id));
    return this.#answer(access, reference, written, reply);
  }

  @Get('rollout/undo/plan')
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Show what a rollback to an earlier revision would do', response: UpdatePlanDto })
  planRolloutUndo(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Query() { to }: UndoRequestDto,
  ): UpdatePlanDto {
    return this.writer.describeRestore(access, reference, (view, service) => undoTarget(view, service, to));
  }

  @Post('rollout/undo')
  @HttpCode(200)
  @Permission('operator', { scoped: true })
  @Operation({ summary: 'Roll back a service to an earlier revision from its history', response: RolloutDto })
  async undoRollout(
    @Caller() access: Access,
    @Param('service') reference: string,
    @Body() { to }: UndoRequestDto,
    @Res({ passthrough: true }) reply: FastifyReply,
  ): Promise<RolloutDto> {
    const written = await this.writer.restore(access, reference, (view, service) =>
      undoTarget(view, service, to),
    );
    return this.#answer(access, reference, written, reply);
  }

  /** Returns the record of the caller's own rollout, even if another write has already followed it. */
  #answer(
    access: Access,
    reference: string,
    { warnings, rolloutId }: Written,
    reply: FastifyReply,
  ): RolloutDto {
    void reply.header(rolloutHeader, rolloutId);
    const view = this.store.view();
    const record = presentRecord(view, findRollout(view, rolloutId)!);
    return { ...this.getRollout(access, reference), record, warnings };
  }

  #find(access: Access, reference: string, rolloutId?: string): Readonly<Service> {
    const service = findService(this.store.view(), reference);
    requireInScope(access, 'service', service.spec);
    requireLatest(service, rolloutId);
    return service;
  }
}
