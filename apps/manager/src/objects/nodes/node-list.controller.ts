import type { ClusterStore } from '#libs/model';
import { Controller, Get, Inject, Query } from '@nestjs/common';
import { leadershipToken, storeToken, type Leadership } from '../../api/edge/providers.js';
import { Operation, Permission } from '../../api/routing/index.js';
import { hasLabels, isAny, pageOf } from '../../api/routing/page.js';
import { NodePageDto, NodeQueryDto } from './node-list.dto.js';

@Controller('enxame/v1/nodes')
export class NodeListController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: 'List nodes, ordered by ID', response: NodePageDto })
  async listNodes(@Query() query: NodeQueryDto): Promise<NodePageDto> {
    const view = this.store.view();
    const leaderId = this.leadership.leaderNode()?.id;
    const page = await pageOf(view.nodes.all(), query, {
      matches: ({ spec, description, status }) =>
        description.hostname.includes(query.name ?? '') &&
        isAny(query.role, spec.Role) &&
        isAny(query.state, status.state) &&
        isAny(query.availability, spec.Availability) &&
        hasLabels(query.label, spec.Labels),
      present: ({ id, spec, description, status }) => ({
        id,
        name: description.hostname,
        address: status.address,
        role: spec.Role,
        leader: id === leaderId,
        state: status.state,
        availability: spec.Availability,
        labels: spec.Labels ?? {},
        engineVersion: description.engine.version,
        cpus: description.resources.nanoCpus / 1e9,
        memoryBytes: description.resources.memoryBytes,
      }),
    });
    return { ...page, position: view.index };
  }
}
