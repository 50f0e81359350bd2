import { fromObservation } from '#libs/status';
import { findService } from '#libs/docker-api';
import { nodeHealth, type ClusterStore, type ClusterView, type NodeHealth, type Service } from '#libs/model';
import { Controller, Get, Inject, Param } from '@nestjs/common';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { askNode } from '../../api/engine/ask-node.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { Caller, Operation, Permission, requireInScope, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { permittedEvidence } from '../../access/tokens/https/permitted-logs.js';
import { troubleOf } from '../health/service-health.js';
import { readEvidence } from '../health/task-evidence.js';
import { explainService, suspectsOf, type NodePortConflict } from './explain-service.js';
import { ExplanationDto } from './why.dto.js';
import { ProblemWatch } from '../health/problem-watch.js';
import { VolumeHomesService } from '../../data/volumes/volume-homes.service.js';
import { statusCauses } from './status-causes.js';

const nodesAskedMax = 32;
const answerWaitMs = 3_000;

@Controller('enxame/v1/services')
export class WhyController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(ProblemWatch) private readonly watch: Pick<ProblemWatch, 'observations'>,
    @Inject(VolumeHomesService) private readonly homes: Pick<VolumeHomesService, 'list'>,
  ) {}

  @Get(':id/why')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Explain why a service is not running as its spec describes',
    response: ExplanationDto,
  })
  async explainService(@Caller() access: Access, @Param('id') id: string): Promise<ExplanationDto> {
    const view = this.store.view();
    const nowMs = this.clock.nowMs();
    const service = findService(view, id);
    requireInScope(access, 'service', service.spec);
    const examined = suspectsOf(view, service, nowMs).map(async (task) => {
      const trouble = troubleOf(view, service, task, nowMs);
      const evidence = permittedEvidence(access, await readEvidence(this.client, trouble));
      return { task, trouble: { ...trouble, ...evidence }, logLines: evidence.logLines };
    });
    const [suspects, conflicts, { findings }, homes] = await Promise.all([
      Promise.all(examined),
      this.#portConflicts(view, service),
      this.watch.observations(),
      this.homes.list(access, { withSizes: false }),
    ]);
    // Hide the other program's name from limited tokens, because it is outside their stacks.
    const portConflicts = conflicts.map((each) =>
      access.stacks === undefined ? each : { ...each, holder: 'another program' },
    );
    const others = statusCauses(view, service, {
      homes,
      observed: findings.map(fromObservation),
      seesCluster: access.stacks === undefined,
    });
    return explainService({ view, service, nowMs, suspects, portConflicts, others });
  }

  /** Asks ready nodes whether another program uses one of the service's published ports. Only the nodes know that. */
  async #portConflicts(view: ClusterView, service: Readonly<Service>): Promise<NodePortConflict[]> {
    if (!service.endpoint?.ports.length) return [];
    const nodes = [...view.nodes.all()]
      .filter(({ status }) => status.state === 'ready')
      .slice(0, nodesAskedMax);
    const found = nodes.map(async ({ id, description }) => {
      const { portConflicts = [] } =
        (await askNode<NodeHealth>(this.client, id, nodeHealth, answerWaitMs)) ?? {};
      return portConflicts
        .filter((conflict) => conflict.service === service.spec.Name)
        .map((conflict) => ({ ...conflict, node: description.hostname }));
    });
    return (await Promise.all(found)).flat();
  }
}
