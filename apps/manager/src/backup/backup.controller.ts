/**
 * `GET /_enxame/backup` on the manager's private socket: the whole state of the cluster at one moment, CA and keys
 * included, while everything goes on. Lines of JSON: a head, the store's snapshot, and an end with the SHA-256 of all
 * before it, without which a backup is not whole.
 */
import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import {
  backupFormat,
  backupMade,
  clusterBackup,
  EnxameError,
  type BackupHead,
  type BackupPlan,
} from '#libs/model';
import { Controller, Get, Inject, Post } from '@nestjs/common';
import { signingCa } from '#libs/pki';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import { Permission, Raw } from '../api/routing/index.js';
import { keepPlan } from './daily-backup.js';

@Controller()
export class BackupController {
  constructor(@Inject(dependenciesToken) private readonly deps: ApiDependencies) {}

  @Get(clusterBackup)
  @Raw()
  @Permission('local')
  async download(_request: ApiRequest, response: ApiResponse): Promise<void> {
    const { leadership, store, engines, clock, snapshot } = this.deps;
    await leadership.current();
    const { cluster } = store.view();
    if (cluster === undefined)
      throw new EnxameError('unavailable', 'this manager has not loaded the cluster state yet');
    const { keyPem, certificatePem } = engines.tls();
    // The lines are produced as they are sent, but show this moment whatever is applied meanwhile.
    const { chunks, ...position } = snapshot();
    const head: BackupHead = {
      enxameBackup: backupFormat,
      clusterId: cluster.id,
      ...position,
      atMs: clock.nowMs(),
      ...(signingCa(cluster).keyPem === '' ? { credentials: { keyPem, certificatePem } } : {}),
    };
    const body = response.stream(200, { 'content-type': 'application/x-ndjson' });
    const hash = createHash('sha256');
    const send = async (bytes: Uint8Array): Promise<void> => {
      hash.update(bytes);
      if (!body.write(bytes)) await once(body, 'drain');
    };
    await send(Buffer.from(`${JSON.stringify(head)}\n`));
    for (const chunk of chunks) await send(chunk);
    body.end(`${JSON.stringify({ sha256: hash.digest('hex') })}\n`);
  }

  /** `enxame backup` reports the backup that it has written. */
  @Post(backupMade)
  @Raw()
  @Permission('local')
  async record(request: ApiRequest, response: ApiResponse): Promise<void> {
    const { to, keep, daily, lastAtMs, lastBytes } = ((await request.json()) ?? {}) as Partial<BackupPlan>;
    if (typeof to !== 'string' || typeof keep !== 'number' || typeof lastAtMs !== 'number') {
      throw new EnxameError(
        'invalid-argument',
        'a backup report requires the fields "to", "keep" and "lastAtMs"',
      );
    }
    const { store } = this.deps;
    const before = store.view().cluster?.backup;
    await keepPlan(store, {
      to,
      keep,
      daily: daily ?? before?.daily ?? false,
      lastAtMs,
      ...(lastBytes === undefined ? {} : { lastBytes }),
    });
    response.empty(200);
  }
}
