/**
 * Downloads a file from a backup, and marks a backup to be kept permanently. This manager's own node reads the target,
 * because the volume's node may be gone.
 */
import { posix } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { Body, Controller, HttpCode, Inject, Param, Post, Put } from '@nestjs/common';
import type { ApiRequest, ApiResponse } from '#libs/docker-api';
import {
  chooseVolumeBackup,
  EnxameError,
  invalidArgument,
  writerOf,
  type ClusterStore,
  type ClusterView,
  type FailedAnswer,
  type FileJob,
  type KeepJob,
  type VolumeBackup,
} from '#libs/model';
import { parseLimitMs } from '#libs/orchestrator';
import { type RepositoryAccess } from '#libs/restic';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { SelfNode } from '../../api/edge/self-node.js';
import {
  Caller,
  Field,
  Operation,
  parseQuery,
  Permission,
  Raw,
  type Access,
} from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { noteFailedRead } from '../backup/repository-records.js';
import { repositoryAccess, requireWritable } from '../backup/target-table.js';
import { NodeVolumes, refusalOf } from '../volumes/node-volumes.js';
import { requireVolumeAccess } from '../volumes/volume-access.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import { refusal, setWith } from './backup-sources.js';
import { answerWaitMs, NodeJobs, ownNode } from './node-jobs.js';
import { withIds } from './restore-rules.js';
import { activeOperationsOn, recordOf } from './tables.js';
import { readTarget, storeListing } from './target-survey.js';
import { VolumeBackupDto } from './volume-backups.dto.js';
import { presentBackup } from './volume-backups.presenter.js';

export class BackupFileQueryDto {
  @Field('string', { description: 'From the top of the volume' }) path!: string;
  @Field('string', {
    optional: true,
    description: 'The ID of the backup, which may be shortened. By default, the latest',
  })
  id?: string;
  @Field('string', {
    optional: true,
    description: 'Use the latest backup up to this time (ISO 8601), or at least this old (`2h`)',
  })
  at?: string;
}

export class KeepRequestDto {
  @Field('boolean', { description: 'False lets the backup expire again' }) isKept!: boolean;
}

@Controller('enxame/v1/volumes')
export class SingleBackupController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(SelfNode) private readonly self: SelfNode,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  // A POST, because it reads the volume's data and belongs in the audit log.
  @Post(':name/backup-file')
  @HttpCode(200)
  @Raw()
  @Permission('deployer', { scoped: true })
  @Operation({
    summary:
      'Get a file out of a backup, or a directory as a tar archive. If reading fails, the connection is cut',
    query: BackupFileQueryDto,
  })
  async getBackupFile(
    { params: { name = '' }, query, signal }: ApiRequest,
    response: ApiResponse,
    access: Access,
  ): Promise<void> {
    const view = this.store.view();
    requireVolumeAccess(view, access, name);
    const { path, id, at } = parseQuery(BackupFileQueryDto, query);
    if (path.includes('\0')) throw invalidArgument('a path cannot contain a null byte');
    if (id !== undefined && at !== undefined)
      throw invalidArgument('choose the backup by its ID or by a time, not both');
    const limitMs = at === undefined ? undefined : parseLimitMs(at, this.clock.nowMs());
    const backups = await this.jobs.list(view, name);
    const backup =
      id === undefined
        ? chooseVolumeBackup(name, backups, {
            writer: writerOf(view.cluster!),
            limitMs,
            recordedAtMs: recordOf(view, name)?.lastBackup?.atMs,
          }).backup
        : withIds(name, backups, [id])[0]!;
    if (backup.isEmpty)
      throw new EnxameError('not-found', `volume ${name} was empty at the time of this backup`);
    const body: FileJob<RepositoryAccess> = {
      repository: repositoryAccess(view, `volumes/${name}`),
      backupId: backup.id,
      path: posix.resolve('/', path),
    };
    const call = {
      node: ownNode(view, this.self),
      method: 'POST',
      path: `/${name}/backup-file`,
      body,
      signal,
    };
    const note = (error: unknown): Promise<void> =>
      noteFailedRead(this.store, view, { volume: name, backupId: backup.id }, error);
    const content = await this.nodes.open({ ...call, startsSilently: true }).catch(async (error: unknown) => {
      await note(error);
      throw error;
    });
    // The client may read slowly, as a pager does. The node ends a download that has stalled.
    content.socket.setTimeout(0);
    const output = response.stream(200, { 'Content-Type': 'application/octet-stream' });
    try {
      await pipeline(content, output, { end: false });
      const { failure } = content.trailers;
      if (failure === undefined) return void output.end();
      throw refusalOf({ fault: null, ...(JSON.parse(decodeURIComponent(failure)) as FailedAnswer) });
    } catch (error) {
      await note(error);
      content.destroy();
      output.destroy();
    }
  }

  @Put(':name/backups/:id/keep')
  @Permission('deployer', { scoped: true })
  @Operation({
    summary: 'Keep a backup for good, or let it expire again. Either gives it a new ID',
    response: VolumeBackupDto,
  })
  async keepVolumeBackup(
    @Caller() access: Access,
    @Param('name') name: string,
    @Param('id') id: string,
    @Body() { isKept }: KeepRequestDto,
  ): Promise<VolumeBackupDto> {
    const view = this.store.view();
    requireVolumeAccess(view, access, name);
    requireWritable(view);
    const timeout = AbortSignal.timeout(answerWaitMs);
    const backup = withIds(name, await this.jobs.list(view, name), [id])[0]!;
    // Format 5 has no sets, but the backups of one set have the same time.
    const others = (backup.set ?? setWith(view, name)).volumes.filter((each) => each !== name);
    for (const volume of others) requireVolumeAccess(view, access, volume);
    const volumes = [name, ...others];
    return this.locks.hold({ volumes, operation: 'backup', signal: timeout }, async ({ signal }) => {
      // A restore refers to its backup by ID, which this request would change.
      if (activeOperationsOn(this.store.view(), volumes).some(({ kind }) => kind === 'restore'))
        throw refusal(`volume ${name} is being restored. Try again when the restore has ended`);
      // The named backup comes last, so that its ID still works if the request must be repeated.
      for (const volume of others) {
        const partner = (await this.jobs.list(view, volume)).findLast(
          ({ set, atMs }) => set?.id === backup.set?.id && atMs === backup.atMs,
        );
        if (partner !== undefined) await this.#mark(view, volume, { backup: partner, isKept }, signal);
      }
      return presentBackup(name, await this.#mark(view, name, { backup, isKept }, signal));
    });
  }

  /** Returns the backup with its new ID. */
  async #mark(
    view: ClusterView,
    name: string,
    { backup, isKept }: { backup: VolumeBackup; isKept: boolean },
    signal: AbortSignal,
  ): Promise<VolumeBackup> {
    if ((backup.isKept ?? false) === isKept) return backup;
    const body: KeepJob<RepositoryAccess> = {
      repository: repositoryAccess(view, `volumes/${name}`),
      backup,
      isKept,
    };
    const call = { node: ownNode(view, this.self), method: 'POST', path: `/${name}/keep`, body, signal };
    const changed = await this.nodes.ask<VolumeBackup>(call);
    // The status may suggest a restore by the backup's old ID.
    const now = this.store.view();
    if (recordOf(now, name)?.doubt !== undefined)
      await storeListing(this.store, now, name, await readTarget(this.jobs, now, name), this.clock.nowMs());
    return changed;
  }
}
