import { findService } from '#libs/docker-api';
import { addressRange } from '#libs/gateway';
import { invalidArgument, type ClusterStore, type ClusterView } from '#libs/model';
import { Body, Controller, Get, Inject, Patch, Query } from '@nestjs/common';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { storeToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import {
  Caller,
  inScope,
  Operation,
  Permission,
  requireInScope,
  type Access,
} from '../../api/routing/index.js';
import { gatewayNodes } from './gateway-nodes.js';
import {
  gatewaySettings,
  settingsId,
  settingsTable,
  traefikConfig,
  type Settings,
} from './gateway-settings.js';
import { GatewayChangeDto, GatewayDto, RouteListDto, RouteQueryDto } from './gateway.dto.js';
import { countIgnoredTraefikServices, gatewayProblems, presentRoutes } from './route-list.js';
import { withClosedPort } from './route-listeners.js';
import { requireTraefikRead } from './traefik/import-plan.js';
import { uncheckedLabels } from './traefik/unchecked-labels.js';

const trustedPeersMax = 1_000;

@Controller('enxame/v1')
export class GatewayController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(EngineClient) private readonly client: EngineClient,
  ) {}

  @Get('routes')
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: "List the gateway's routes with their certificates and errors",
    response: RouteListDto,
  })
  async listRoutes(@Query() query: RouteQueryDto, @Caller() access: Access): Promise<RouteListDto> {
    const view = this.store.view();
    const named = query.service === undefined ? undefined : findService(view, query.service);
    if (named) requireInScope(access, 'service', named.spec);
    const services = named ? [named] : [...view.services.all()].filter(({ spec }) => inScope(access, spec));
    const problems = gatewayProblems(view);
    const items = presentRoutes(view, services)
      .filter(({ errors }) => !query.failing || errors.length > 0)
      .map(async (route) =>
        route.stack && route.stack === query.checkPortsOf ? withClosedPort(this.client, view, route) : route,
      );
    return {
      items: await Promise.all(items),
      problems: access.stacks === undefined ? problems : [],
      ...(access.stacks !== undefined && problems.length > 0 && { hasHiddenProblems: true }),
      ignoredTraefikServices: countIgnoredTraefikServices(view, services),
    };
  }

  @Get('gateway')
  @Permission('viewer')
  @Operation({ summary: "Get the gateway's settings", response: GatewayDto })
  getGateway(): GatewayDto {
    const view = this.store.view();
    const settings = gatewaySettings(view);
    return {
      enabled: settings.isEnabled,
      traefikLabels: settings.readsTraefikLabels,
      trustedPeers: settings.trustedPeers,
      proxyProtocol: settings.expectsProxyProtocol,
      accessLog: settings.writesAccessLog,
      nodes: gatewayNodes(view)
        .map(({ description }) => description.hostname)
        .sort(),
    };
  }

  @Patch('gateway')
  @Permission('admin')
  @Operation({
    summary: "Change the gateway's settings. Omitted settings keep their values",
    response: GatewayDto,
  })
  async updateGateway(@Body() change: GatewayChangeDto): Promise<GatewayDto> {
    await proposeInSequence(this.store, () => {
      const view = this.store.view();
      const row = settingsTable.rows(view).get(settingsId);
      const settings = changed(view, change);
      return [row ? settingsTable.patch(row, settings) : settingsTable.put({ id: settingsId, ...settings })];
    });
    return this.getGateway();
  }
}

function changed(view: ClusterView, change: GatewayChangeDto): Settings {
  const before = gatewaySettings(view);
  const trustedPeers = change.trustedPeers?.map((range) => addressRange(range.trim())) ?? before.trustedPeers;
  const expectsProxyProtocol = change.proxyProtocol ?? before.expectsProxyProtocol;
  if (trustedPeers.length > trustedPeersMax)
    throw invalidArgument(`at most ${trustedPeersMax} trusted peers are allowed`);
  if (expectsProxyProtocol && trustedPeers.length === 0)
    throw invalidArgument(
      "the PROXY protocol is accepted only from trusted peers: give your load balancer's addresses with --trusted-peers",
    );
  const needsReview = change.traefikLabels && !before.readsTraefikLabels && !change.force;
  if (needsReview) requireTraefikRead(view);
  const unchecked = needsReview ? uncheckedLabels(view, traefikConfig(view)) : [];
  if (unchecked.length > 0)
    throw invalidArgument(
      `some Traefik labels reach outside their stacks. Remove them, or accept them with --force:\n${unchecked.join('\n')}`,
    );
  return {
    isEnabled: change.enabled ?? before.isEnabled,
    readsTraefikLabels: change.traefikLabels ?? before.readsTraefikLabels,
    trustedPeers,
    expectsProxyProtocol,
    writesAccessLog: change.accessLog ?? before.writesAccessLog,
  };
}
