import { Body, Controller, Get, HttpCode, Inject, Param, Post } from '@nestjs/common';
import { findNode } from '#libs/docker-api';
import type { ClusterStore, IdSource, NodeSpec } from '#libs/model';
import { ActionPlanDto } from '../../api/action-plan.dto.js';
import { clockToken, idSourceToken, storeToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { Field, Operation, Permission } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { LastImageListDto, lastImagesOn } from './last-images.js';
import { planNodeChange, type PlanSource } from './node-plan.js';

const imageSearchMsMax = 60_000;

export class NodePlanRequestDto {
  @Field('string', { optional: true, values: ['pause', 'drain'] })
  availability?: NodeSpec['Availability'];
  @Field('labels', { optional: true, description: "Replaces all of the node's labels" })
  labels?: Record<string, string>;
}

/** Features that come later in the manager add to a node's plan here. */
export class PlanSources {
  readonly all: PlanSource[] = [];
}

@Controller('enxame/v1/nodes')
export class NodePlanController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(EngineClient) private readonly engines: EngineClient,
    @Inject(PlanSources) private readonly sources: PlanSources,
  ) {}

  @Get(':node/last-images')
  @Permission('admin')
  @Operation({
    summary: 'List the images of services that only this node has, and that a drain would not copy',
    response: LastImageListDto,
  })
  async listLastImages(@Param('node') reference: string): Promise<LastImageListDto> {
    const view = this.store.view();
    const search = { view, engines: this.engines, signal: AbortSignal.timeout(imageSearchMsMax) };
    return { images: await lastImagesOn(search, findNode(view, reference, undefined)) };
  }

  @Post(':node/plan')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: "Show what a drain or new labels would do to a node's tasks. Changes nothing",
    response: ActionPlanDto,
  })
  planNodeUpdate(
    @Param('node') reference: string,
    @Body() { availability, labels }: NodePlanRequestDto,
  ): ActionPlanDto {
    const view = this.store.view();
    const node = findNode(view, reference, undefined);
    const spec = {
      ...node.spec,
      ...(availability && { Availability: availability }),
      ...(labels && { Labels: labels }),
    };
    return planNodeChange(
      { view, nowMs: this.clock.nowMs(), newId: this.newId },
      node,
      spec,
      this.sources.all,
    );
  }
}
