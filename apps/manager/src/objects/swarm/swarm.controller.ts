/** Docker's `/swarm` routes on a manager. The agent handles init, join and leave. */
import { logLimitsOf, parseObjectVersion, queryFlag } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  trafficEncryptionOf,
  type Change,
  type Cluster,
  type ClusterStore,
  type SwarmSpec,
} from '#libs/model';
import { ExternalSigner, makeJoinToken, makeUnlockKey } from '#libs/pki';
import { Body, Controller, Get, HttpCode, Inject, Post, Query } from '@nestjs/common';
import { isDeepStrictEqual } from 'node:util';
import { bodyOf } from '../../api/edge/body.js';
import { clockToken, randomToken, storeToken, type RandomBytes } from '../../api/edge/providers.js';
import { proposeInSequence, requireSpecOf } from '../../api/edge/in-sequence.js';
import { requestedRoot, storedSpec } from '../../cluster/rotation/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireWireGuard } from '../../api/edge/wireguard.js';
import { mergedSpec } from './merged-spec.js';
import { SwarmSpecDto } from './swarm-spec.dto.js';
import { presentClusterInfo, presentSwarm, requireCluster } from './swarm.presenter.js';
import { Caller, hasRole, Permission, type Access } from '../../api/routing/index.js';

@Controller('swarm')
export class SwarmController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(ExternalSigner) private readonly signer: ExternalSigner,
  ) {}

  @Get()
  @Permission('viewer', { scoped: true })
  inspect(@Caller() access: Access): unknown {
    const view = this.store.view();
    // Only admins see the join tokens, because a token lets its holder add a node.
    return hasRole(access, 'admin') ? presentSwarm(view) : presentClusterInfo(view);
  }

  /** Empty while autolock is off. */
  @Get('unlockkey')
  @Permission('admin')
  unlockKey(): unknown {
    return { UnlockKey: requireCluster(this.store.view()).unlockKey ?? '' };
  }

  /** Only an unlocked manager serves this route. A locked one serves it from `cluster/lock/storage-keys.ts`. */
  @Post('unlock')
  @Permission('admin')
  unlock(): never {
    throw new EnxameError('conflict', 'swarm is not locked');
  }

  @Post('update')
  @Permission('admin')
  @HttpCode(200)
  async update(
    @Query() query: Record<string, string>,
    @Body(bodyOf(SwarmSpecDto)) sent: SwarmSpec & { JoinTokens?: unknown },
  ): Promise<void> {
    const version = parseObjectVersion(query['version']);
    const flags = new URLSearchParams(query);
    const { JoinTokens: _, ...asked } = sent;
    await proposeInSequence(this.store, () => this.#updating(version, asked, flags));
  }

  async #updating(version: number, sent: SwarmSpec, flags: URLSearchParams): Promise<Change[]> {
    const cluster = requireCluster(this.store.view());
    requireSpecOf(cluster, version);
    const asked = mergedSpec(cluster.spec, sent);
    checkSwarmSpec(asked, cluster);
    const isEncrypted = trafficEncryptionOf({ spec: asked }) === 'on';
    if (isEncrypted && trafficEncryptionOf(cluster) !== 'on')
      requireWireGuard(this.store.view(), 'encryption of all traffic between nodes needs');
    const sources = { signer: this.signer, nowMs: this.clock.nowMs() };
    const rootChange = await requestedRoot(asked.CAConfig, cluster, sources);
    const spec = storedSpec(asked, rootChange, cluster);
    const joinTokens = {
      worker: queryFlag(flags, 'rotateWorkerToken') ? this.#newToken(cluster) : cluster.joinTokens.worker,
      manager: queryFlag(flags, 'rotateManagerToken') ? this.#newToken(cluster) : cluster.joinTokens.manager,
    };
    const unlockKey = this.#unlockKeyFor(spec, cluster, queryFlag(flags, 'rotateManagerUnlockKey'));
    const fields = {
      spec,
      joinTokens,
      unlockKey,
      ...rootChange,
    };
    return [{ op: 'patch', table: 'clusters', id: cluster.id, fields, ifVersion: cluster.version } as Change];
  }

  #unlockKeyFor(spec: SwarmSpec, cluster: Readonly<Cluster>, rotate: boolean): string {
    if (spec.EncryptionConfig?.AutoLockManagers !== true) return '';
    return cluster.unlockKey && !rotate ? cluster.unlockKey : makeUnlockKey(this.randomBytes(32));
  }

  #newToken(cluster: Readonly<Cluster>): string {
    return makeJoinToken(cluster.rootCa.certificatePem, this.randomBytes(16));
  }
}

function checkSwarmSpec(spec: SwarmSpec, cluster: Readonly<Cluster>): void {
  if ((spec.Name ?? 'default') !== (cluster.spec.Name ?? 'default')) {
    throw invalidArgument("invalid Name: the name of a swarm cannot be changed from 'default'");
  }
  const log = spec.TaskDefaults?.LogDriver;
  // Validate the log options, because wrong ones would fail every new task. Accept an unknown driver name: it may be a
  // plugin, which only the nodes know.
  if (log?.Name && !isDeepStrictEqual(log, cluster.spec.TaskDefaults?.LogDriver))
    logLimitsOf(log.Name, log.Options, () => true);
}
