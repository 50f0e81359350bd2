/** `/volumes`. */
import { randomBytes } from 'node:crypto';
import { IsObject, IsOptional, IsString } from 'class-validator';
import {
  anyValue,
  labelsMatch,
  parseFilters,
  patternMatches,
  prunableBy,
  queryFlag,
  stringsOf,
  validateBody,
  type Filters,
  type Route,
} from '#libs/docker-api';
import { EnxameError, isEnxameError, keptCopySuffix, type ContainerId } from '#libs/model';
import { needsVolume, type ContainerRuntime, type LocalVolume, type VolumeStore } from '#libs/runtime';
import type { ClusterAccess } from '../../node/cluster-access.js';
import type { Notify } from '../events/notices.js';
import { flagOf } from '../images/index.js';
import { refuseDeparted } from './old-copy.js';
import { slowRoute } from './slow-route.js';
import { requireIdle } from './transfer-routes.js';
import { presentVolume, volumeLabels } from './volume-view.js';
import { volumeNotice } from './volume-events.js';

export class VolumeCreateDto {
  @IsOptional() @IsString() Name?: string;
  @IsOptional() @IsString() Driver?: string;
  @IsOptional() @IsObject() DriverOpts?: Record<string, unknown> | null;
  @IsOptional() @IsObject() Labels?: Record<string, unknown> | null;
  @IsOptional() @IsObject() ClusterVolumeSpec?: Record<string, unknown> | null;
}

export interface VolumeRouteDependencies {
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'list'>;
  cluster?: Pick<ClusterAccess, 'neededVolumes' | 'isAlone'>;
  standbys?: { keepAll(): Promise<void> };
  removeContainer(id: ContainerId): Promise<void>;
  notify: Notify;
}

const listFilterNames = ['dangling', 'driver', 'label', 'name'] as const;
const pruneFilterNames = ['all', 'label', 'label!'] as const;
const anonymousNameBytes = 32;

export function volumeRoutes(deps: VolumeRouteDependencies): Route[] {
  const { volumes } = deps;
  return [
    {
      method: 'GET',
      path: '/volumes',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), listFilterNames);
        const dangling = flagOf(filters, 'dangling', undefined);
        await volumes.noticeLateDisk();
        const all = [...volumes.list(), ...(await volumes.others())];
        const chosen = all.filter((volume) => matches(deps, volume, { filters, dangling }));
        response.json(200, { Volumes: chosen.map((volume) => presentVolume(volume)), Warnings: null });
      },
    },
    {
      method: 'POST',
      path: '/volumes/create',
      async handler(request, response) {
        const body = validateBody(VolumeCreateDto, (await request.json()) ?? {});
        if (body.ClusterVolumeSpec) {
          throw new EnxameError('not-implemented', 'cluster volumes are not available in this version');
        }
        const name = body.Name || randomBytes(anonymousNameBytes).toString('hex');
        const isNew = volumes.get(name) === undefined;
        // Refuse Compose a volume that has moved away, because it would create an empty one without asking the user.
        if (isNew && body.Labels?.['com.docker.compose.volume'] !== undefined) refuseDeparted(volumes, name);
        const volume = await volumes.create({
          name,
          driver: body.Driver || 'local',
          options: stringsOf(body.DriverOpts, 'DriverOpts'),
          labels: stringsOf(body.Labels, 'Labels'),
          anonymous: !body.Name,
        });
        if (isNew) deps.notify(volumeNotice('create', volume));
        response.json(201, presentVolume(volume));
      },
    },
    {
      method: 'POST',
      path: '/volumes/prune',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), pruneFilterNames);
        // Before API 1.42, a prune removes named volumes too.
        const isOld = request.version[1] < 42;
        response.json(200, await prune(deps, filters, flagOf(filters, 'all', isOld)));
      },
    },
    {
      method: 'GET',
      path: '/volumes/:name',
      async handler(request, response) {
        const name = request.params['name'] ?? '';
        const volume = volumes.get(name);
        if (volume === undefined) throw new EnxameError('not-found', `get ${name}: no such volume`);
        response.json(200, { ...presentVolume(volume), ...(await volumes.statusOf(volume)) });
      },
    },
    {
      method: 'DELETE',
      path: '/volumes/:name',
      async handler(request, response) {
        const name = request.params['name'] ?? '';
        try {
          const volume = volumes.get(name);
          if (volume?.notes?.movedTo !== undefined) await removeEndedTasks(deps, name);
          await volumes.remove(name);
          if (volume !== undefined) deps.notify(volumeNotice('destroy', volume));
        } catch (error) {
          const isForgiven =
            isEnxameError(error) && error.code === 'not-found' && queryFlag(request.query, 'force');
          if (!isForgiven) throw error;
        }
        response.empty(204);
      },
    },
  ];
}

/** For `enxame volume rm`. The manager has checked that no service needs the volume. */
export const removalRoute = (deps: VolumeRouteDependencies): Route =>
  slowRoute('DELETE', '/:name', async (name) => {
    const volume = requireIdle(deps, name);
    await removeEndedTasks(deps, name);
    await deps.volumes.remove(name);
    deps.notify(volumeNotice('destroy', volume));
    return null;
  });

/**
 * Removes the exited task containers that use the volume. They remain as history after a move, and would prevent
 * removing the old copy.
 */
async function removeEndedTasks(deps: VolumeRouteDependencies, name: string): Promise<void> {
  for (const { phase, config } of deps.runtime.list()) {
    const isUser = config.mounts.some((mount) => mount.type === 'volume' && mount.name === name);
    if (isUser && phase === 'exited' && 'com.docker.swarm.task.id' in config.labels)
      await deps.removeContainer(config.id);
  }
}

/** Counts the containers that mount the volume, running or not. */
export function usersOf(runtime: Pick<ContainerRuntime, 'list'>, name: string): number {
  return runtime.list().filter((container) => needsVolume(container, name)).length;
}

function matches(
  deps: VolumeRouteDependencies,
  volume: LocalVolume,
  { filters, dangling }: { filters: Filters; dangling: boolean | undefined },
): boolean {
  return (
    anyValue(filters, 'name', (value) => patternMatches(volume.name, value)) &&
    anyValue(filters, 'driver', (value) => value === (volume.driver ?? 'local')) &&
    (dangling === undefined || dangling === (usersOf(deps.runtime, volume.name) === 0)) &&
    labelsMatch(filters, 'label', volumeLabels(volume))
  );
}

/** Data that a restore, a snapshot, a failover or a move has set aside. It may be the only copy, so it is removed only by name. */
function isKeptCopy({ name, notes }: LocalVolume): boolean {
  return new RegExp(`${keptCopySuffix('\\d{8,}')}$`).test(name) || notes?.movedTo !== undefined;
}

async function prune(
  deps: VolumeRouteDependencies,
  filters: Filters,
  all: boolean,
): Promise<Record<string, unknown>> {
  const { volumes, runtime, notify } = deps;
  // Volumes have no `until` filter, so the time is irrelevant.
  const isPrunable = prunableBy(filters, 0);
  const isUnused = (volume: LocalVolume | undefined): boolean =>
    volume !== undefined &&
    usersOf(runtime, volume.name) === 0 &&
    // A service that is asleep or scaled to zero has no container, but still needs its data.
    !volume.notes?.isPinned &&
    volume.notes?.replica === undefined;
  const candidates = volumes
    .list()
    // Docker prunes only plain local volumes. Removing a plugin's volume could delete a disk that other nodes use.
    .filter(({ driver, options = {} }) => driver === undefined && Object.keys(options).length === 0)
    .filter((volume) => (all || volume.anonymous) && isUnused(volume) && !isKeptCopy(volume))
    .filter((volume) => isPrunable({ labels: volumeLabels(volume), createdAtMs: volume.createdAtMs }));
  // A service can also mount an anonymous volume by its name.
  const names = candidates.map(({ name }) => name);
  const needed = deps.cluster === undefined ? [] : await deps.cluster.neededVolumes(names);
  if (needed === undefined)
    throw new EnxameError(
      'unavailable',
      'cannot prune volumes: no leader answers which of them services need. Try again later, or use "docker volume rm"',
    );
  const deleted: string[] = [];
  let reclaimed = 0;
  for (const volume of candidates) {
    if (needed.includes(volume.name) || !isUnused(volumes.get(volume.name))) continue;
    const bytes = (await volumes.sizeOf(volume.name)) ?? 0;
    // It may have come into use while it was measured.
    if (!isUnused(volumes.get(volume.name))) continue;
    await volumes.remove(volume.name);
    deps.notify(volumeNotice('destroy', volume));
    deleted.push(volume.name);
    reclaimed += bytes;
  }
  // Turn standby copies into volumes. Their labels are not known here, so skip this if there is a label filter.
  if (all && deps.cluster?.isAlone() && !filters.has('label') && !filters.has('label!'))
    await deps.standbys?.keepAll();
  notify({ type: 'volume', action: 'prune', id: '', attributes: { reclaimed: String(reclaimed) } });
  return { VolumesDeleted: deleted, SpaceReclaimed: reclaimed };
}
