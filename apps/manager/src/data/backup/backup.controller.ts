/**
 * Routes for state backups that the `enxame backup` command stores itself. The routes on the private socket are for
 * `--manager-socket`.
 */
import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import {
  backupMade,
  clusterBackup,
  EnxameError,
  publicBackup,
  publicBackupMade,
  type BackupReport,
  type ClusterStore,
} from '#libs/model';
import { Controller, Get, Inject, Post } from '@nestjs/common';
import { pipeline } from 'node:stream/promises';
import { leadershipToken, storeToken, type Leadership } from '../../api/edge/providers.js';
import { Operation, Permission, Raw } from '../../api/routing/index.js';
import { keepPlan } from './daily-backup.js';
import { StateCapture } from './state-file.js';

@Controller()
export class BackupController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(StateCapture) private readonly state: StateCapture,
  ) {}

  @Get(clusterBackup)
  @Raw()
  @Permission('local')
  async download(_request: ApiRequest, response: ApiResponse): Promise<void> {
    await this.leadership.current();
    await pipeline(this.state.capture(), response.stream(200, { 'content-type': 'application/x-ndjson' }));
  }

  /** A POST, so that the audit log records it. */
  @Post(publicBackup)
  @Raw()
  @Permission('admin')
  @Operation({
    summary: "Download the cluster's state, including its keys",
    response: 'object',
    stream: true,
  })
  downloadBackup(request: ApiRequest, response: ApiResponse): Promise<void> {
    return this.download(request, response);
  }

  @Post(publicBackupMade)
  @Raw()
  @Permission('admin')
  @Operation({ summary: 'Record a backup that "enxame backup --to" has stored' })
  recordBackup(request: ApiRequest, response: ApiResponse): Promise<void> {
    return this.record(request, response);
  }

  /** `enxame backup` reports the backup that it has written. */
  @Post(backupMade)
  @Raw()
  @Permission('local')
  async record(request: ApiRequest, response: ApiResponse): Promise<void> {
    const { to, keep, daily, lastAtMs, lastBytes, isRemote } = ((await request.json()) ?? {}) as BackupReport;
    if (typeof to !== 'string' || typeof keep !== 'number' || typeof lastAtMs !== 'number') {
      throw new EnxameError(
        'invalid-argument',
        'a backup report requires the fields "to", "keep" and "lastAtMs"',
      );
    }
    const { store } = this;
    const before = store.view().cluster?.backup;
    if (isRemote && daily === undefined && before?.daily) return response.empty(200);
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
