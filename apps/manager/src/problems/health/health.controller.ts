/** Private routes that the agent on this node calls for `docker info`, its metrics and `enxame status`. */
import type { ReconcilerReport } from '#libs/concurrency';
import { queryFlag } from '#libs/docker-api';
import {
  clusterHealth,
  clusterSelfTest,
  describeError,
  managerLoops,
  nodeStates,
  type ClusterHealth,
  type ClusterSelfTest,
  type ClusterView,
  type SwarmCounts,
  type ClusterStore,
} from '#libs/model';
import { Controller, Get, HttpCode, Inject, Post, Query } from '@nestjs/common';
import {
  clockToken,
  latenciesToken,
  leadershipToken,
  loopsToken,
  storeToken,
  type Latencies,
  type Leadership,
  type LoopReports,
} from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { Permission } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { presentClusterInfo } from '../../objects/swarm/swarm.presenter.js';
import { gatherHealth } from './cluster-health.js';
import { testCluster } from './cluster-self-test.js';
import { ProblemWatch } from './problem-watch.js';

const infoWaitMsMax = 1_000;

@Controller()
export class HealthController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(latenciesToken) private readonly latencies: Latencies,
    @Inject(loopsToken) private readonly loopReports: LoopReports,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(ProblemWatch) private readonly watch: ProblemWatch,
  ) {}

  @Get(clusterHealth)
  @Permission('local')
  health(@Query() query: Record<string, string>): Promise<ClusterHealth> {
    return gatherHealth(
      { store: this.store, clock: this.clock },
      this.client,
      queryFlag(new URLSearchParams(query), 'check'),
    );
  }

  @Post(clusterSelfTest)
  @HttpCode(200)
  @Permission('local')
  selfTest(): Promise<ClusterSelfTest> {
    return testCluster([...this.store.view().nodes.all()], this.client);
  }

  @Get('_enxame/counts')
  @Permission('local')
  counts(@Query() query: Record<string, string>): SwarmCounts {
    const gauges = queryFlag(new URLSearchParams(query), 'gauges') ? this.watch.gauges() : undefined;
    return { ...presentCounts(this.store.view(), this.leadership, this.latencies), gauges };
  }

  @Get(managerLoops)
  @Permission('local')
  loops(): ReconcilerReport[] {
    return this.loopReports();
  }

  /** Without a leader `docker info` still shows what is known, with the reason why it may be out of date. */
  @Get('_enxame/info')
  @Permission('local')
  async info(): Promise<Record<string, unknown>> {
    const error = await this.leadership.current(infoWaitMsMax).then(() => undefined, describeError);
    return { ...presentInfo(this.store.view()), error };
  }
}

/** The cluster's part of `GET /info`. */
function presentInfo(view: ClusterView): Record<string, unknown> {
  const managers = view.managers();
  return {
    nodes: view.nodes.size,
    managers: managers.length,
    cluster: presentClusterInfo(view),
    remoteManagers: managers.map((node) => ({ nodeId: node.id, address: node.manager?.address ?? '' })),
  };
}

/** For the metrics of the agent beside this manager. */
function presentCounts(view: ClusterView, leadership: Leadership, latencies: Latencies): SwarmCounts {
  // Report 0 for empty states, as Swarm does. Dashboards show "no data" for a missing series.
  const nodes: Record<string, number> = Object.fromEntries(nodeStates.map((state) => [state, 0]));
  for (const { status } of view.nodes.all()) nodes[status.state] = (nodes[status.state] ?? 0) + 1;
  return {
    clusterId: view.cluster?.id ?? '',
    isLeader: leadership.leading,
    latencies,
    nodes,
    tasks: view.taskCounts,
    services: view.services.size,
    networks: view.networks.size,
    secrets: view.secrets.size,
    configs: view.configs.size,
  };
}
