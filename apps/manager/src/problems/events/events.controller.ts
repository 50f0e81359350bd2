import { exchangeOf, proxyTo, streamEvents, type ApiRequest, type ApiResponse } from '#libs/docker-api';
import { managerOfNode } from '#libs/model';
import type { Telemetry } from '#libs/telemetry';
import { Controller, Get, Inject } from '@nestjs/common';
import { clockToken, leadershipToken, telemetryToken, type Leadership } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { Permission, Raw } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';

@Controller('events')
export class EventsController {
  constructor(
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(telemetryToken) private readonly telemetry: Telemetry,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get()
  @Raw()
  @Permission('viewer')
  async stream(request: ApiRequest, response: ApiResponse): Promise<void> {
    const leader = this.leadership.leading ? undefined : this.leadership.leaderNode();
    // Forward to the leader, because only it is sure to have every event. Redis may be down or full.
    if (leader !== undefined) {
      const query = request.query.toString();
      const path = `${managerOfNode}/events${query === '' ? '' : `?${query}`}`;
      return proxyTo(this.client.target(leader.id), exchangeOf(request), { path });
    }
    return streamEvents((options) => this.telemetry.events(options), request, response, this.clock.nowMs());
  }
}
