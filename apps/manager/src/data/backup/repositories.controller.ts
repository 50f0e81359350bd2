import { writerOf, type ClusterStore, type ClusterView } from '#libs/model';
import { backupsIn, Repository, sharingConnections } from '#libs/restic';
import { Body, Controller, Get, HttpCode, Inject, Post, Query } from '@nestjs/common';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { recordOf } from '../volume-backups/tables.js';
import { noticeVanished } from '../volume-backups/target-survey.js';
import { checkName } from '../volumes/volume-access.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import { operationAhead } from '../volumes/volume-queue.js';
import { requestStateBackup } from './catch-up.js';
import {
  listingOf,
  orphanedImages,
  removalWarnings,
  selectForRemoval,
  valueWarnings,
  type Entry,
  type Listing,
} from './line-rules.js';
import { checkRepository, lacksLastState } from './repository-checks.js';
import { repositoryNameOf, repositoryRecordOf, updateRepository } from './repository-records.js';
import { repositoryAccess, requireWritable } from './target-table.js';
import {
  BackupLineListDto,
  CheckBackupsDto,
  RemoveBackupsDto,
  RemovedBackupListDto,
  RepositoryCheckDto,
  RepositoryDto,
} from './target.dto.js';

/** The CLI waits this long for the answer. */
const removalWaitMs = 3_600_000;

/** JSON clients may send null for an omitted field. */
const nameOf = ({ volume }: RepositoryDto): string =>
  repositoryNameOf(typeof volume === 'string' ? checkName(volume) : undefined);

@Controller('enxame/v1/backup-target')
export class RepositoriesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(clockToken) private readonly clock: Clock,
  ) {}

  @Get('lines')
  @Permission('admin')
  @Operation({
    summary: "List the lines of backups of the cluster's state, or of a volume",
    response: BackupLineListDto,
  })
  async listBackupLines(@Query() query: RepositoryDto): Promise<BackupLineListDto> {
    const { entries, current } = await list(this.store.view(), query);
    const latest = entries.filter((entry) => entry === entries.findLast(({ line }) => line === entry.line));
    return {
      lines: latest.map(({ line: id, host, atMs, sizeBytes }) => ({
        id,
        host,
        isCurrent: id === current,
        backups: entries.filter(({ line }) => line === id).length,
        latestAt: new Date(atMs).toISOString(),
        sizeBytes,
      })),
    };
  }

  @Post('removals')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: 'Remove old lines or single backups from the target',
    response: RemovedBackupListDto,
  })
  removeBackups(@Caller() access: Access, @Body() body: RemoveBackupsDto): Promise<RemovedBackupListDto> {
    access.audit.object = `backups in ${nameOf(body)}`;
    requireWritable(this.store.view());
    const remove = (signal?: AbortSignal): Promise<RemovedBackupListDto> =>
      sharingConnections(() => this.#remove(body, signal));
    if (body.dryRun || !body.volume) return remove();
    const signal = AbortSignal.timeout(removalWaitMs);
    return this.locks.hold(
      { volumes: [body.volume], operation: 'backup', signal, waitsForBackup: true },
      (lock) => remove(lock.signal),
    );
  }

  async #remove(body: RemoveBackupsDto, signal: AbortSignal | undefined): Promise<RemovedBackupListDto> {
    const [view, name, volume] = [this.store.view(), nameOf(body), body.volume ?? undefined];
    requireWritable(view);
    const repository = new Repository(repositoryAccess(view, name), { signal });
    const writer = writerOf(requireCluster(view));
    const listing = listingOf(await repository.snapshots(), writer, volume !== undefined);
    const selected = selectForRemoval(listing, body.ids);
    const goodAtMs = recordOf(view, volume ?? '')?.doubt?.good.atMs;
    const warnings = [
      ...removalWarnings(listing, selected, writer, this.clock.nowMs()),
      ...valueWarnings(listing, selected, goodAtMs),
    ];
    if (!body.dryRun) {
      await repository.removeStaleLocks();
      await repository.forget(selected.map(({ id }) => id));
      await this.#afterRemoval(view, repository, volume, selected);
    } else if (volume !== undefined && operationAhead(view, [volume]) !== undefined)
      warnings.push(`the removal will wait for other work on volume ${volume} to end`);
    return {
      warnings,
      backups: selected.map(({ id, line, atMs, sizeBytes }) => ({
        id,
        line,
        sizeBytes,
        at: new Date(atMs).toISOString(),
      })),
    };
  }

  /** Removes the images that are no longer needed, and makes the status agree with what is left. */
  async #afterRemoval(
    view: ClusterView,
    repository: Repository,
    volume: string | undefined,
    removed: readonly Entry[],
  ): Promise<void> {
    const { store, clock } = this;
    const snapshots = await repository.snapshots();
    if (volume !== undefined)
      await noticeVanished(store, view, { volume, backups: backupsIn(snapshots), nowMs: clock.nowMs() });
    else {
      if (lacksLastState(view, snapshots)) await requestStateBackup(store);
      await repository.forget(orphanedImages(snapshots, removed, writerOf(requireCluster(view)).id));
    }
    const name = repositoryNameOf(volume);
    const left = repositoryRecordOf(store.view(), name)?.lostBackups?.filter(
      (start) => !removed.some(({ id }) => id.startsWith(start)),
    );
    await updateRepository(store, view, name, { lostBackups: left?.length ? left : undefined });
  }

  @Post('check')
  @HttpCode(200)
  @Permission('admin')
  @Operation({
    summary: "Check the repository of the cluster's state, or of a volume, for damage now",
    response: RepositoryCheckDto,
  })
  async checkBackups(@Body() body: CheckBackupsDto): Promise<RepositoryCheckDto> {
    return {
      damage: await checkRepository(this.store, nameOf(body), this.clock, {
        readsAll: body.readsAll === true,
      }),
    };
  }
}

async function list(view: ClusterView, request: RepositoryDto): Promise<Listing> {
  const snapshots = await new Repository(repositoryAccess(view, nameOf(request))).snapshots();
  return listingOf(snapshots, writerOf(requireCluster(view)), typeof request.volume === 'string');
}
