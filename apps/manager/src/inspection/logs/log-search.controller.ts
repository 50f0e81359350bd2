import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import type { ClusterStore } from '#libs/model';
import { Controller, Get, Inject } from '@nestjs/common';
import { once, setMaxListeners } from 'node:events';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { Operation, parseQuery, Permission, Raw, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { ClusterSearch } from './cluster-search.js';
import { LogSearchBatchDto, LogSearchQueryDto } from './log-search.dto.js';

const keepAliveMs = 15_000;
const silenceMsMax = 15_000;

@Controller('enxame/v1/logs')
export class LogSearchController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get(':name')
  @Raw()
  @Permission('operator', { scoped: true })
  @Operation({
    summary: 'Search the logs of a service or stack, including those of ended tasks and removed services',
    query: LogSearchQueryDto,
    response: LogSearchBatchDto,
    stream: true,
  })
  async searchLogs(request: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    if (request.signal.aborted) return;
    const over = new AbortController();
    const { signal } = over;
    request.signal.addEventListener('abort', () => over.abort(), { once: true });
    // The request to each node adds a listener.
    setMaxListeners(Infinity, signal);
    const search = new ClusterSearch({
      name: request.params['name'] ?? '',
      query: parseQuery(LogSearchQueryDto, request.query),
      access,
      view: () => this.store.view(),
      client: this.client,
      startedAtMs: this.clock.nowMs(),
      silenceMsMax,
      signal,
    });
    let keepAlive: NodeJS.Timeout | undefined;
    try {
      await search.open();
      const output = response
        .stream(200, { 'Content-Type': 'application/x-ndjson' })
        .setMaxListeners(Infinity);
      const send = async (batch: LogSearchBatchDto): Promise<void> => {
        if (signal.aborted || output.write(`${JSON.stringify(batch)}\n`)) return;
        await once(output, 'drain', { signal }).catch(() => undefined);
      };
      keepAlive = setInterval(() => output.writableNeedDrain || void send({ lines: [] }), keepAliveMs);
      await search.run(send);
      output.end();
    } finally {
      clearInterval(keepAlive);
      over.abort();
    }
  }
}
