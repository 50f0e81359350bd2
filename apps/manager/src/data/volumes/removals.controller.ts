/** Removes a volume or a kept copy from whichever node has it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Delete, Get, HttpCode, Inject, Param, Query } from '@nestjs/common';
import { EnxameError, type ClusterStore } from '#libs/model';
import { copyRoles, volumeDataOf } from '#libs/orchestrator';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Field, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { ArchiveNodes } from './archive-nodes.js';
import { NodeVolumes } from './node-volumes.js';
import { earlierUsersOf, originalOf, useOf } from './removal-rules.js';
import { planRemoved } from './removed-volumes.js';
import { requireVolumeAccess } from './volume-access.js';
import { VolumeLocks } from './volume-locks.js';
import { RestorableDto } from './volumes.dto.js';
import { presentRestorable } from './volumes.presenter.js';

export class RemovalQueryDto {
  @Field('string', { optional: true, description: 'Required if several nodes have a volume of this name' })
  node?: string;
}

export class RemovalPlanDto {
  @Field('string', { description: 'The host name of the node that has the volume' }) node!: string;
  @Field('string', {
    values: copyRoles,
    description: 'What the data is. `current` unless Enxame has set it aside',
  })
  role!: (typeof copyRoles)[number];
  @Field('integer') sizeBytes!: number;
  @Field(['string'], {
    description: 'The services that would find it empty if they went back to an earlier version',
  })
  earlierUsers!: string[];
  @Field(RestorableDto, { optional: true, description: 'The newest good backup of this name, which stays' })
  backup?: RestorableDto;
}

/** Longer than the usual grace period of a task, and shorter than the CLI's response timeout. */
const endingMsMax = 30_000;
const pollMs = 500;

@Controller('enxame/v1/volumes')
export class RemovalsController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ArchiveNodes) private readonly places: ArchiveNodes,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get(':name/removal-plan')
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Check the removal of a volume, and show what it would lose',
    response: RemovalPlanDto,
  })
  async planVolumeRemoval(
    @Param('name') name: string,
    @Query() query: RemovalQueryDto,
    @Caller() access: Access,
  ): Promise<RemovalPlanDto> {
    requireVolumeAccess(this.store.view(), access, name);
    const { node, volume } = await this.#unused(name, query);
    const view = this.store.view();
    const known = volumeDataOf(view, originalOf(name)).copies.find(
      (copy) => copy.name === name && copy.node.id === node.id,
    );
    const role =
      known?.role ?? (volume.movedTo ? 'moved' : originalOf(name) === name ? 'current' : 'replaced');
    return {
      node: node.hostname,
      role,
      sizeBytes: volume.diskBytes,
      earlierUsers: role === 'current' ? earlierUsersOf(view, name) : [],
      backup: presentRestorable(volumeDataOf(view, name)),
    };
  }

  @Delete(':name')
  @HttpCode(204)
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Remove a volume, or a copy that Enxame has kept, with its data. A volume in use is refused',
  })
  async removeVolume(
    @Param('name') name: string,
    @Query() query: RemovalQueryDto,
    @Caller() access: Access,
  ): Promise<void> {
    requireVolumeAccess(this.store.view(), access, name);
    const { node } = await this.#unused(name, query);
    const { signal } = new AbortController();
    await this.locks.hold({ volumes: [name], operation: 'removal', signal }, async (lock) => {
      // Another operation may have changed the volume's home just before the lock was taken.
      await this.#unused(name, { node: node.id });
      await this.nodes.ask({ node, method: 'DELETE', path: `/${name}`, signal });
      await lock.finish(() =>
        planRemoved(this.store.view(), { volume: name, nodeId: node.id }, this.clock.nowMs()),
      );
    });
  }

  async #unused(name: string, query: RemovalQueryDto): ReturnType<ArchiveNodes['forRemoval']> {
    for (const untilMs = performance.now() + endingMsMax; ; await sleep(pollMs)) {
      const place = await this.places.forRemoval(name, query.node);
      const use = useOf(this.store.view(), place.node, place.volume);
      if (use === undefined) return place;
      if (!use.isEnding || performance.now() > untilMs)
        throw new EnxameError(
          'conflict',
          `volume ${name} on ${place.node.hostname} is in use: ${use.reason}`,
        );
    }
  }
}
