import { EnxameError, writerOf, type ClusterStore, type ClusterView } from '#libs/model';
import { clusterSnapshotsOf, Repository, sharingConnections } from '#libs/restic';
import { Body, Controller, Get, HttpCode, Inject, Post, Query } from '@nestjs/common';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { Caller, Operation, Permission, type Access } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { activeOperationsOn } from '../volume-backups/tables.js';
import { checkName } from '../volumes/volume-access.js';
import { listingOf, removalWarnings, selectForRemoval, type Listing } from './line-rules.js';
import { checkRepository } from './repository-checks.js';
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

/** JSON clients may send null for an omitted field. */
const nameOf = ({ volume }: RepositoryDto): string =>
  repositoryNameOf(typeof volume === 'string' ? checkName(volume) : undefined);

@Controller('enxame/v1/backup-target')
export class RepositoriesController {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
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
    const [view, name] = [this.store.view(), nameOf(body)];
    access.audit.object = `backups in ${name}`;
    requireWritable(view);
    return sharingConnections(async () => {
      const listing = await list(view, body);
      const selected = selectForRemoval(listing, body.ids);
      if (!body.dryRun) {
        if (body.volume && activeOperationsOn(this.store.view(), [body.volume]).length > 0)
          throw new EnxameError(
            'conflict',
            `volume ${body.volume} has a backup, drill or restore in progress. Try again after it`,
          );
        await this.#remove(
          view,
          name,
          selected.map(({ id }) => id),
        );
      }
      return {
        warnings: removalWarnings(listing, selected, writerOf(requireCluster(view)), this.clock.nowMs()),
        backups: selected.map(({ id, line, atMs, sizeBytes }) => ({
          id,
          line,
          sizeBytes,
          at: new Date(atMs).toISOString(),
        })),
      };
    });
  }

  async #remove(view: ClusterView, name: string, ids: string[]): Promise<void> {
    const repository = new Repository(repositoryAccess(view, name));
    await repository.removeStaleLocks();
    await repository.forget(ids);
    // Each writer removes its own unused images. The writer of a removed line no longer can, so remove them here.
    const { states, images } = clusterSnapshotsOf(await repository.snapshots());
    const isNeeded = ({ id, writer }: (typeof images)[number]): boolean =>
      writer === writerOf(requireCluster(view)).id ||
      states.some((state) => state.writer === writer || state.images.includes(id));
    await repository.forget(images.filter((image) => !isNeeded(image)).map(({ id }) => id));
    const left = repositoryRecordOf(this.store.view(), name)?.lostBackups?.filter(
      (start) => !ids.some((id) => id.startsWith(start)),
    );
    await updateRepository(this.store, view, name, { lostBackups: left?.length ? left : undefined });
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
