/** What `enxame status` shows, for clients that cannot run it. Both read the same routes and run the same checks. */
import { send } from '#libs/http';
import { clusterHealth, EnxameError, type ClusterHealth, type NodeConfig } from '#libs/model';
import { findingsOf, readCluster, type ClusterFacts, type Finding, type Info } from '#libs/status';
import { Controller, Get, Inject } from '@nestjs/common';
import { json } from 'node:stream/consumers';
import { configToken } from '../api/edge/providers.js';
import { Caller, Operation, Permission, type Access, type Role } from '../api/routing/index.js';
import { withPermittedLogs } from './permitted-logs.js';
import { StatusDto, type FindingDto } from './status.dto.js';

const answerWaitMs = 30_000;
/** Testing the paths between all nodes takes seconds, and an open dashboard asks again and again. */
const checkIntervalMs = 60_000;

@Controller('enxame/v1/status')
export class StatusController {
  /** Shared by the requests of one role that arrive while it runs, because it asks every node. */
  readonly #readings = new Map<Role, Promise<StatusDto>>();
  #checkedAtMs = Number.NEGATIVE_INFINITY;

  constructor(@Inject(configToken) private readonly config: NodeConfig) {}

  @Get()
  @Permission('viewer')
  @Operation({ summary: "List the cluster's problems with their causes and fixes", response: StatusDto })
  getStatus(@Caller() access: Access): Promise<StatusDto> {
    const { role } = access;
    const reading = this.#readings.get(role) ?? this.#read(access).finally(() => this.#readings.delete(role));
    this.#readings.set(role, reading);
    return reading;
  }

  async #read(access: Access): Promise<StatusDto> {
    const [info, health] = await Promise.all([
      this.#ask<Info>('/info'),
      this.#ask<ClusterHealth>(clusterHealth),
    ]);
    if (info?.Swarm === undefined || health === undefined)
      throw new EnxameError(
        'unavailable',
        `cannot read the status: the agent on ${this.config.nodeName} is not responding`,
      );
    return present(
      await readCluster((path) => this.#ask(path), info, withPermittedLogs(access, health), false),
    );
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
      // The checks leave out what cannot be read.
      return undefined;
    }
  }
}

function present(facts: ClusterFacts): StatusDto {
  const findings = findingsOf(facts);
  const ofKind = (wanted: Finding['kind']): FindingDto[] =>
    findings
      .filter(({ kind }) => kind === wanted)
      .map(({ what, details = [], commands, service, nodes }) => ({
        message: what,
        details,
        commands,
        service,
        nodes,
      }));
  return {
    problems: ofKind('wrong'),
    suggestions: ofKind('advice'),
    disks: facts.nodes.flatMap(({ name, health }) =>
      health === undefined ? [] : { node: name, bytes: health.disk.bytes, freeBytes: health.disk.freeBytes },
    ),
  };
}
