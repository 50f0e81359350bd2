/**
 * Serves the output of `enxame status` to clients that cannot run the command. Both read the same routes and run the
 * same checks.
 */
import { send } from '#libs/http';
import {
  clusterHealth,
  EnxameError,
  type ClusterHealth,
  type ClusterStore,
  type NodeConfig,
} from '#libs/model';
import { observationsPath, problemsOf, readCluster, type ClusterFacts, type Info } from '#libs/status';
import { Controller, Get, Inject } from '@nestjs/common';
import { json } from 'node:stream/consumers';
import { clockToken, configToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access, type Role } from '../../api/routing/index.js';
import { withPermittedLogs } from '../../access/tokens/https/permitted-logs.js';
import type { Clock } from '../../timing/clock.js';
import { stackStatus } from './stack-status.js';
import { ObservationsDto, StatusDto } from './status.dto.js';
import { ProblemWatch } from './problem-watch.js';

const answerWaitMs = 30_000;
/**
 * The paths between all nodes are tested at most this often, because that takes seconds and an open dashboard polls
 * continuously.
 */
const checkIntervalMs = 60_000;

@Controller('enxame/v1/status')
export class StatusController {
  /** Concurrent requests with the same role share one reading, because a reading queries every node. */
  readonly #readings = new Map<Role, Promise<StatusDto>>();
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(ProblemWatch) private readonly watch: ProblemWatch,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  @Operation({ summary: "List the cluster's problems with their causes and fixes", response: StatusDto })
  async getStatus(@Caller() access: Access): Promise<StatusDto> {
    if (access.stacks !== undefined) {
      const observations = await this.watch.observations();
      return stackStatus(access, this.store.view(), observations, this.clock.nowMs());
    }
    const { role } = access;
    const reading = this.#readings.get(role) ?? this.#read(access).finally(() => this.#readings.delete(role));
    this.#readings.set(role, reading);
    return reading;
  }

  @Get('observations')
  @Permission('viewer')
  @Operation({
    summary: 'List the part of the status that only the leader knows, such as failing requests',
    response: ObservationsDto,
  })
  getObservations(): Promise<ObservationsDto> {
    return this.watch.observations();
  }

  async #read(access: Access): Promise<StatusDto> {
    const [info, health, observations] = await Promise.all([
      this.#ask<Info>('/info'),
      this.#ask<ClusterHealth>(clusterHealth),
      this.watch.observations(),
    ]);
    if (info?.Swarm === undefined || health === undefined)
      throw new EnxameError(
        'unavailable',
        `cannot read the status: the agent on ${this.config.nodeName} is not responding`,
      );
    const ask = async <T>(path: string) =>
      path === observationsPath ? (observations as T) : this.#ask<T>(path);
    return present(await readCluster(ask, info, withPermittedLogs(access, health), false), observations);
  }

  async #ask<T>(path: string): Promise<T | undefined> {
    if (path.startsWith(`${clusterHealth}?`)) {
      if (performance.now() - this.#checkedAtMs < checkIntervalMs) return undefined;
      this.#checkedAtMs = performance.now();
    }
    try {
      const answer = await send({ socketPath: this.config.apiSocket, path, timeoutMs: answerWaitMs });
      const body = await json(answer);
      return answer.statusCode === 200 ? (body as T) : undefined;
    } catch {
      // `readCluster` reports what cannot be read.
      return undefined;
    }
  }
}

function present(facts: ClusterFacts, { restarts }: ObservationsDto): StatusDto {
  return {
    problems: problemsOf(facts),
    suggestions: problemsOf(facts, 'advice'),
    restarts,
    disks: facts.nodes.flatMap(({ name, health }) =>
      health === undefined ? [] : { node: name, bytes: health.disk.bytes, freeBytes: health.disk.freeBytes },
    ),
  };
}
