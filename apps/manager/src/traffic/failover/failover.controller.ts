import {
  describeError,
  EnxameError,
  historyOf,
  invalidArgument,
  managerOfNode,
  managersWithout,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { listed } from '#libs/status';
import { Body, Controller, Delete, Get, HttpCode, Inject, Post, Put } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { askNode } from '../../api/engine/ask-node.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { LeaderClient } from '../../api/engine/leader-client.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { gatewayNodes } from '../gateway/gateway-nodes.js';
import { gatewaysWithoutAddress } from './choice.js';
import { Cloudflare } from './cloudflare.js';
import { checkCommand } from './command.js';
import { GatewayFailoverDto, ManagerCheckDto, SetGatewayFailoverDto } from './failover.dto.js';
import { labelCommand } from './failover-findings.js';
import { FailoverLoop } from './failover-loop.js';
import {
  activeSettings,
  failoverId,
  failoverSettings,
  publicationOf,
  publications,
  storedSettings,
  type Provider,
} from './failover-tables.js';
import { probeGateway } from './probe.js';
import { ProviderError } from './provider-error.js';
import { providerFrom } from './provider-settings.js';

const path = '/enxame/v1/gateway/failover';
const checkMsMax = 20_000;
const publishMsMax = 30_000;

@Controller(path)
export class FailoverController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(LeaderClient) private readonly leader: LeaderClient,
    @Inject(FailoverLoop) private readonly loop: FailoverLoop,
  ) {}

  @Get()
  @Permission('viewer')
  @Operation({ summary: 'Show which gateways are published', response: GatewayFailoverDto })
  async getGatewayFailover(@Caller() access: Access): Promise<GatewayFailoverDto> {
    const { errorDetail, ...shown } = await this.leader.get(path, {}, () => this.#present(this.store.view()));
    return access.role === 'admin' ? { ...shown, errorDetail } : shown;
  }

  @Put()
  @Permission('admin')
  @Operation({
    summary: 'Keep the healthy gateways published. Waits for the first result',
    response: GatewayFailoverDto,
  })
  async setGatewayFailover(
    @Body() body: SetGatewayFailoverDto,
    @Caller() access: Access,
  ): Promise<GatewayFailoverDto> {
    const provider = providerFrom(body);
    const view = this.store.view();
    if (managersWithout(view, 'gateway-failover').length > 0)
      throw new EnxameError(
        'failed-precondition',
        'a failover needs Enxame 0.10.0 on every manager: run "enxame upgrade"',
      );
    const nodes = provider.names.length > 0 ? gatewaysWithoutAddress(view) : [];
    if (nodes.length > 0)
      throw invalidArgument(
        `no public address is known for ${listed(nodes)}. Add it:\n${nodes.map(labelCommand).join('\n')}`,
      );
    const managers = await this.#checkManagers(provider);
    const faults = managers.flatMap(({ node, providerFault }) =>
      providerFault ? `on ${node}: ${providerFault}` : [],
    );
    if (faults.length > 0)
      throw new EnxameError(
        'failed-precondition',
        `nothing was changed, because not every manager can use the provider:\n${faults.join('\n')}`,
      );
    const fields = {
      command: undefined,
      cloudflareToken: undefined,
      ...provider,
      restoredAtMs: historyOf(view.cluster).atMs,
    };
    const stored = storedSettings(this.store.view());
    await this.store.propose([
      stored ? failoverSettings.patch(stored, fields) : failoverSettings.put({ id: failoverId, ...fields }),
    ]);
    return { ...(await this.#result(access)), managers };
  }

  @Post('test')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: 'Check that every manager could publish the gateways, and publish them again',
    response: GatewayFailoverDto,
  })
  async testGatewayFailover(@Caller() access: Access): Promise<GatewayFailoverDto> {
    const settings = activeSettings(this.store.view());
    if (settings === undefined)
      throw new EnxameError(
        'failed-precondition',
        'no failover is active: see "enxame gateway failover set --help"',
      );
    const managers = await this.#checkManagers(settings);
    // The leader publishes after every new version of the settings.
    await this.store.propose([failoverSettings.patch(settings, { names: settings.names })]);
    return { ...(await this.#result(access)), managers };
  }

  @Post('check')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: 'Check that this manager can use a provider and probe the gateways. Changes nothing',
    response: ManagerCheckDto,
  })
  async checkGatewayFailover(@Body() body: SetGatewayFailoverDto): Promise<ManagerCheckDto> {
    const provider = providerFrom(body);
    const usable = provider.command
      ? checkCommand(provider.command)
      : new Cloudflare(provider, AbortSignal.timeout(checkMsMax - 2_000)).check();
    const providerFault = await usable.then(
      () => undefined,
      (error: unknown) =>
        error instanceof ProviderError && error.detail
          ? `${error.message}: ${error.detail}`
          : describeError(error),
    );
    const probes = gatewayNodes(this.store.view()).map(async (node) => {
      const fault = await probeGateway(node);
      return fault === undefined ? [] : [`${node.description.hostname}: ${fault}`];
    });
    return { hasAnswered: true, providerFault, gatewayFaults: (await Promise.all(probes)).flat() };
  }

  @Delete()
  @HttpCode(204)
  @Permission('admin')
  @Operation({ summary: 'Stop publishing the healthy gateways. The records stay as they are' })
  async removeGatewayFailover(): Promise<void> {
    const view = this.store.view();
    if (storedSettings(view) === undefined) return;
    await this.store.propose([
      failoverSettings.delete(failoverId),
      ...(publicationOf(view) ? [publications.delete(failoverId)] : []),
    ]);
  }

  #checkManagers({ names, ttlSeconds, command, cloudflareToken }: Provider): Promise<ManagerCheckDto[]> {
    const body = { names, ttlSeconds, command, cloudflareToken };
    const managers = this.store.view().managers();
    const checks = managers.map(async ({ id, description: { hostname: node } }) => {
      const target = `${managerOfNode}${path}/check`;
      const answer = await askNode<ManagerCheckDto>(this.client, id, target, checkMsMax, body);
      return { ...(answer ?? { hasAnswered: false, gatewayFaults: [] }), node };
    });
    return Promise.all(checks);
  }

  async #result(access: Access): Promise<GatewayFailoverDto> {
    for (const untilMs = performance.now() + publishMsMax; ; await sleep(100)) {
      const status = await this.getGatewayFailover(access);
      if (status.state !== 'publishing' || performance.now() > untilMs) return status;
    }
  }

  #present(view: ClusterView): GatewayFailoverDto {
    const settings = storedSettings(view);
    if (settings === undefined) return { state: 'off', names: [], gateways: [], cachedSeconds: 0 };
    const { names, ttlSeconds, command } = settings;
    const { published, caches, failure } = publicationOf(view) ?? {};
    const cachedMs = (caches?.outdatedUntilMs ?? 0) - this.clock.nowMs();
    const gateways = this.loop.gateways.map(({ id, name, addresses, isLeaving, streak: { fault } }) => ({
      node: name,
      addresses,
      isPublished: published?.nodeIds.includes(id) === true,
      isLeaving,
      fault,
    }));
    return {
      state: this.#state(view),
      names,
      ttlSeconds,
      command,
      gateways: gateways.sort((a, b) => a.node.localeCompare(b.node, 'en', { numeric: true })),
      cachedSeconds: Math.max(0, Math.ceil(cachedMs / 1_000)),
      error: failure?.reason,
      errorDetail: failure?.detail || undefined,
    };
  }

  #state(view: ClusterView): GatewayFailoverDto['state'] {
    const [settings, last] = [activeSettings(view), publicationOf(view)];
    if (settings === undefined) return 'paused';
    if (this.loop.settled?.version !== settings.version) return 'publishing';
    if (!this.loop.settled.hasGateway) return 'no-gateway';
    if (last?.failure) return 'failing';
    return last?.confirmedAtMs === undefined ? 'publishing' : 'published';
  }
}
