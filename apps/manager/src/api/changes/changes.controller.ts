import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import type { ClusterStore } from '#libs/model';
import { Controller, Get, Inject } from '@nestjs/common';
import { once } from 'node:events';
import { storeToken } from '../edge/providers.js';
import { inScope, Operation, parseQuery, Permission, Raw, type Access } from '../routing/index.js';
import { ChangeHistory, type KeptChange } from './change-history.js';
import { ChangeBatchDto, ChangesQueryDto } from './changes.dto.js';

/** A keep-alive carries the current position, so that a client whose filter matches nothing can still resume. */
const keepAliveMs = 15_000;

@Controller('enxame/v1/changes')
export class ChangesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(ChangeHistory) private readonly history: ChangeHistory,
  ) {}

  @Get()
  @Raw()
  @Permission('viewer', { scoped: true })
  @Operation({
    summary: 'Stream changes to services, tasks, nodes and rollouts',
    query: ChangesQueryDto,
    response: ChangeBatchDto,
    stream: true,
  })
  async watchChanges({ query, signal }: ApiRequest, response: ApiResponse, access: Access): Promise<void> {
    const { since = this.store.view().index, type: types } = parseQuery(ChangesQueryDto, query);
    const isWanted = ({ change, service }: KeptChange): boolean =>
      (types?.includes(change.type) ?? true) && (service === undefined || inScope(access, service));
    const output = response.stream(200, { 'Content-Type': 'application/x-ndjson' });
    let sentAtMs = 0;
    const send = (line: ChangeBatchDto): void => {
      output.write(`${JSON.stringify(line)}\n`);
      sentAtMs = performance.now();
    };
    send({ position: since, changes: [] });
    for (let last = since; !signal.aborted; ) {
      const { position, batches } = this.history.after(last);
      last = position;
      if (batches === undefined) send({ position, changes: [], reset: true });
      for (const batch of batches ?? []) {
        const changes = batch.changes.filter(isWanted).map(({ change }) => change);
        if (changes.length > 0) send({ position: batch.position, changes });
      }
      if (performance.now() - sentAtMs >= keepAliveMs) send({ position, changes: [] });
      // Nothing is queued for a slow client: it continues from the history, or gets a reset.
      if (output.writableNeedDrain) await once(output, 'drain', { signal }).catch(() => undefined);
      else await this.history.changed(sentAtMs + keepAliveMs - performance.now(), signal);
    }
  }
}
