/** `GET /system/df`: the disk space that images, containers, volumes and the build cache use on this node. */
import { queryFlag, type ApiRequest, type Route } from '#libs/docker-api';
import { invalidArgument } from '#libs/model';
import type { ContainerRuntime, VolumeStore } from '#libs/runtime';
import { cacheUsage, type PruneDependencies } from '../build/index.js';
import { presentSummary as presentContainerSummary } from '../containers/view/container-view.js';
import { summaryFor } from '../images/older-views.js';
import { usersOf } from '../volumes/volume-routes.js';
import { presentVolume } from '../volumes/volume-view.js';
import { sharedBytesAmong } from './shared-bytes.js';
import { usageTotals, type UsageLists } from './usage-totals.js';
import { bytesOfLayers } from '../images/index.js';

export interface UsageDependencies extends PruneDependencies {
  runtime: Pick<ContainerRuntime, 'list' | 'writtenBytes'>;
  volumes: VolumeStore;
  nowMs(): number;
}

const kinds = ['container', 'image', 'volume', 'build-cache'];

export function dfRoute(deps: UsageDependencies): Route {
  return {
    method: 'GET',
    path: '/system/df',
    async handler(request, response) {
      const wanted = kindsOf(request.query.getAll('type'));
      const lists = {
        ...(wanted.has('image') ? imagesOf(deps, request.version) : { Images: null }),
        Containers: wanted.has('container') ? await containersOf(deps) : null,
        Volumes: wanted.has('volume') ? await volumesOf(deps) : null,
        BuildCache: wanted.has('build-cache') ? await cachesOf(deps) : null,
        BuilderSize: 0,
      };
      if (request.version[1] < 52) return response.json(200, lists);
      const isVerbose = queryFlag(request.query, 'verbose');
      response.json(200, {
        ...(isVerbose ? {} : lists),
        ...usageTotals(lists as unknown as UsageLists, isVerbose),
      });
    },
  };
}

function kindsOf(asked: readonly string[]): ReadonlySet<string> {
  const unknown = asked.find((name) => !kinds.includes(name));
  if (unknown !== undefined) throw invalidArgument(`unknown object type: ${unknown}`);
  return new Set(asked.length === 0 ? kinds : asked);
}

function imagesOf(
  { images, runtime }: UsageDependencies,
  version: ApiRequest['version'],
): Record<string, unknown> {
  const all = images.list();
  const sharedBytes = sharedBytesAmong(all);
  return {
    LayersSize: bytesOfLayers(all),
    Images: all.map((image) => ({
      ...summaryFor(version, image),
      SharedSize: sharedBytes(image),
      Containers: runtime.list().filter(({ config }) => config.image.id === image.id).length,
    })),
  };
}

async function containersOf({ runtime, images, nowMs }: UsageDependencies): Promise<object[]> {
  const shown: object[] = [];
  for (const state of runtime.list()) {
    const { id, reference } = state.config.image;
    shown.push(
      presentContainerSummary(state, {
        nowMs: nowMs(),
        exposed: [],
        linkedNames: [],
        unnamed: { bridgeId: '', ofTasks: [] },
        ports: [],
        image: reference,
        sizes: {
          written: await runtime.writtenBytes(state.config.id),
          image: images.find(id)?.sizeBytes ?? 0,
        },
      }),
    );
  }
  return shown;
}

async function volumesOf({ volumes, runtime }: UsageDependencies): Promise<object[]> {
  const shown: object[] = [];
  for (const volume of volumes.list()) {
    const users = usersOf(runtime, volume.name);
    shown.push(presentVolume(volume, { bytes: (await volumes.sizeOf(volume.name)) ?? -1, users }));
  }
  return shown;
}

async function cachesOf(deps: UsageDependencies): Promise<object[]> {
  return (await cacheUsage(deps)).map(
    ({ id, type, description, sizeBytes, createdAtMs, lastUsedAtMs, inUse }) => ({
      ID: id,
      Type: type,
      Description: description.replace(/^cached mount /, 'cache mount '),
      InUse: inUse,
      Shared: false,
      Size: sizeBytes,
      CreatedAt: new Date(createdAtMs).toISOString(),
      LastUsedAt: new Date(lastUsedAtMs).toISOString(),
      UsageCount: 0,
    }),
  );
}
