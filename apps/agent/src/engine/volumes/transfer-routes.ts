/**
 * The node's part in `enxame volume ls` and `enxame volume move`. A copy arrives in a staging directory and becomes the volume by
 * one rename. The source is only read. The routes `archive`, `copy` and `digest` serve moves that go through the leader.
 */
import { stringsOf, validateBody, type ApiRequest, type Route } from '#libs/docker-api';
import type { Log } from '#libs/log';
import {
  describeError,
  EnxameError,
  nodeVolumes,
  type NodeVolume,
  type TransferFacts,
  type VolumeUser,
} from '#libs/model';
import {
  reachesAny,
  requireAnswers,
  setSealed,
  volumeSource,
  type ContainerRuntime,
  type LocalVolume,
  type VolumeStore,
} from '#libs/runtime';
import { IsBoolean, IsObject, IsOptional, IsString } from 'class-validator';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { spareBytes } from './disk-space.js';
import { diskFaultOf, hasOwnMount, isOnHost, lacksItsData, lostMountOf } from './host-volumes.js';
import { slowRoute } from './slow-route.js';
import { diskUsage, packTree, unpackTree } from './tree-archive.js';
import { treeDigest } from './tree-digest.js';
import type { VolumeStaging } from './volume-staging.js';

export interface TransferDependencies {
  volumes: VolumeStore;
  runtime: Pick<ContainerRuntime, 'list'>;
  staging: VolumeStaging;
  log: Log;
}

class CommitDto {
  @IsString() moveId!: string;
  @IsString() digest!: string;
  @IsObject() labels!: Record<string, unknown>;
  @IsOptional() @IsBoolean() keepsLabels?: boolean;
}

export function transferRoutes(deps: TransferDependencies): Route[] {
  const { volumes, staging, log } = deps;
  const receive = (name: string, { raw, signal }: ApiRequest): Promise<string> =>
    staging.fillDurably(name, async (directory) => {
      await unpackTree(directory, raw, signal);
      return treeDigest(directory, signal);
    });
  const commit = async (name: string, body: CommitDto): Promise<string | null> => {
    const existing = volumes.get(name) && requireIdle(deps, name);
    const labels = { ...(body.keepsLabels && existing?.labels), ...stringsOf(body.labels, 'labels') };
    return (await staging.adopt({ name, moveId: body.moveId, labels }, body.digest)) ?? null;
  };
  return [
    slowRoute('GET', '', () => listVolumes(deps)),
    slowRoute('GET', '/:name', (name, { signal }) => readFacts(deps, name, signal)),
    slowRoute('GET', '/:name/digest', (name, { signal }) =>
      treeDigest(requireIdle(deps, name).source, signal),
    ),
    slowRoute('PUT', '/:name/copy', receive),
    slowRoute('DELETE', '/:name/copy', (name) => staging.discard(name).then(() => null)),
    slowRoute('POST', '/:name/reinstate', async (name) => {
      const volume = volumes.get(name);
      if (volume !== undefined) await setSealed(volume, false);
      await volumes.note(name, { movedTo: undefined, isChosen: true });
      await volumes.acceptWithoutDisks(name);
      return null;
    }),
    slowRoute('POST', '/:name/commit', async (name, request) => {
      const body = validateBody(CommitDto, await request.json());
      return commit(name, body);
    }),
    {
      method: 'GET',
      path: `${nodeVolumes}/:name/archive`,
      async handler({ params, signal }, response) {
        const { name, source } = requireIdle(deps, params['name'] ?? '');
        const output = response.stream(200, { 'Content-Type': 'application/x-tar', Trailer: 'Error' });
        try {
          await packTree(source, output, signal);
        } catch (error) {
          if (!signal.aborted) log('warn', 'cannot read a volume', { volume: name, error });
          output.addTrailers({ Error: encodeURIComponent(describeError(error)) });
        }
        output.end();
      },
    },
  ];
}

type VolumeReader = Pick<TransferDependencies, 'volumes' | 'runtime'>;

function describe({ runtime }: VolumeReader, volume: LocalVolume): NodeVolume {
  const { name, driver, options } = volume;
  const users = runtime
    .list()
    .filter(({ config }) => reachesAny(config, [name]))
    .map(({ config, phase }): VolumeUser => {
      const taskId = config.labels['com.docker.swarm.task.id'];
      const service = config.labels['com.docker.swarm.service.name'];
      const isByName = config.mounts.some((mount) => mount.type === 'volume' && mount.name === name);
      return {
        name: config.name,
        isRunning: phase === 'running',
        ...(taskId && service ? { taskId, service } : {}),
        ...(!isByName && { isByPath: true }),
      };
    });
  return {
    name,
    driver: driver ?? 'local',
    isLocal: driver === undefined && options?.['device'] === undefined,
    users,
  };
}

async function listVolumes(deps: TransferDependencies): Promise<NodeVolume[]> {
  const listed: NodeVolume[] = [];
  await deps.volumes.noticeLateDisk();
  for (const volume of deps.volumes.list()) {
    const facts = describe(deps, volume);
    const sizeBytes = facts.isLocal ? await deps.volumes.sizeOf(volume.name) : undefined;
    listed.push(sizeBytes === undefined ? facts : { ...facts, sizeBytes });
  }
  return listed;
}

async function readFacts(
  deps: TransferDependencies,
  name: string,
  signal: AbortSignal,
): Promise<TransferFacts> {
  const freeBytes = await spareBytes(dirname(dirname(deps.volumes.stagingOf(name))));
  await deps.volumes.noticeLateDisk();
  const volume = deps.volumes.get(name);
  if (volume === undefined) return { freeBytes, missingDisk: await deps.volumes.whyNoDisk() };
  if (describe(deps, volume).isLocal) await requireAnswers(volume.source);
  const diskFault = await diskFaultOf(volume);
  const { labels, createdAtMs } = volume;
  const unreadable = {
    ...describe(deps, volume),
    labels,
    createdAtMs,
    diskBytes: 0,
    isEmpty: false,
    hasNoDirectory: true,
    diskFault: 'failed',
  } as const;
  if (diskFault === 'failed') return { freeBytes, volume: unreadable };
  try {
    return {
      freeBytes,
      volume: { ...(await examine(deps, volume, signal)), ...(diskFault && { diskFault }) },
    };
  } catch (error) {
    if (diskFault === undefined || signal.aborted) throw error;
    return { freeBytes, volume: unreadable };
  }
}

async function examine(
  deps: VolumeReader,
  volume: LocalVolume,
  signal: AbortSignal,
): Promise<NonNullable<TransferFacts['volume']>> {
  const facts = describe(deps, volume);
  const { labels, moveId, source, notes: { movedTo } = {} } = volume;
  const diskBytes = facts.isLocal ? await diskUsage(source, signal) : 0;
  const hasNoDirectory = facts.isLocal && (await lacksItsData(volume));
  const isMountPoint = facts.isLocal && !hasNoDirectory && (await hasOwnMount(source).catch(() => false));
  const isEmpty = facts.isLocal && (!existsSync(source) || (await readdir(source)).length === 0);
  return {
    ...facts,
    labels,
    diskBytes,
    isEmpty,
    ...(!facts.isLocal && isOnHost(volumeSource(volume)) && { isOnHost: true }),
    ...(isMountPoint && { isMountPoint }),
    ...(hasNoDirectory && { hasNoDirectory }),
    ...(hasNoDirectory && existsSync(source) && { lacksMount: true, lostMount: await lostMountOf(volume) }),
    createdAtMs: volume.createdAtMs,
    ...(moveId ? { moveId } : {}),
    ...(movedTo ? { movedTo } : {}),
  };
}

export function requireLocal(deps: VolumeReader, name: string): LocalVolume {
  const volume = deps.volumes.get(name);
  if (volume === undefined) throw new EnxameError('not-found', `no such volume: ${name}`);
  if (!describe(deps, volume).isLocal)
    throw new EnxameError('conflict', `volume ${name} uses a volume plugin or the "device" option`);
  return volume;
}

export function requireIdle(deps: VolumeReader, name: string): LocalVolume {
  const volume = requireLocal(deps, name);
  const user = describe(deps, volume).users.find(({ isRunning }) => isRunning);
  if (user !== undefined)
    throw new EnxameError('conflict', `volume ${name} is in use by container ${user.name}`);
  return volume;
}
