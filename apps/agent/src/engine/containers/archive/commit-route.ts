/** `POST /commit`: creates an image from a container's current state. */
import { queryFlag, validateBody, type Route } from '#libs/docker-api';
import { applyChanges, type ImageRunConfig } from '#libs/images';
import { invalidArgument, type ContainerId, type ImageId } from '#libs/model';
import type { ContainerConfig, ContainerRuntime } from '#libs/runtime';
import { existingContainer } from '../../events/container-lookup.js';
import type { ContainerRouteDependencies } from '../dependencies.js';
import { ContainerCreateDto } from '../request/create-body.dto.js';
import { shownConfig, type Shown } from '../request/shown-config.js';
import { repositoryAndTag } from '../../images/image-names.js';

export function commitRoute(deps: ContainerRouteDependencies): Route {
  const { runtime } = deps;
  return {
    method: 'POST',
    path: '/commit',
    async handler(request, response) {
      const { query } = request;
      const raw = await request.json();
      const reference = query.get('container') ?? '';
      if (reference === '') throw invalidArgument('cannot commit: the "container" parameter is required');
      const { config } = existingContainer(runtime, reference);
      const body = validateBody(ContainerCreateDto, raw ?? {});
      const changes = query.getAll('changes').filter((change) => change !== '');
      const made = applyChanges(runConfigOf(config, body), changes);
      const name = repositoryAndTag(query);
      const id = await withPause(runtime, config.id, queryFlag(query, 'pause', true), () =>
        makeImage(deps, config, {
          config: made,
          comment: query.get('comment') ?? '',
          author: query.get('author') ?? '',
          name,
        }),
      );
      deps.notify({
        type: 'container',
        action: 'commit',
        id: config.id,
        attributes: { comment: query.get('comment') ?? '', imageID: id, imageRef: name ?? '' },
      });
      response.json(201, { Id: id });
    },
  };
}

async function makeImage(
  deps: ContainerRouteDependencies,
  container: ContainerConfig,
  image: { config: ImageRunConfig; comment: string; author: string; name: string | undefined },
): Promise<ImageId> {
  const { images, runtime } = deps;
  const work = images.work();
  try {
    const parent = container.image.id as ImageId;
    work.hold(parent);
    const layer = await work.packLayer(runtime.upperDir(container.id));
    const shown = container.inspect?.config as { Cmd?: string[] | null } | undefined;
    const id = await work.addImage({
      parent,
      config: image.config,
      layer,
      createdAtMs: deps.nowMs(),
      createdBy: (shown?.Cmd ?? container.argv).join(' '),
      ...(image.comment === '' ? {} : { comment: image.comment }),
      ...(image.author === '' ? {} : { author: image.author }),
    });
    if (image.name !== undefined) await images.tag(id, image.name);
    return id;
  } finally {
    await work.end();
  }
}

/**
 * Runs `work`, pausing the container if requested so that files are not copied while half written. A failure to pause
 * is ignored if the container has exited meanwhile.
 */
export async function withPause<T>(
  runtime: Pick<ContainerRuntime, 'get' | 'pause' | 'unpause'>,
  id: ContainerId,
  wanted: boolean,
  work: () => Promise<T>,
): Promise<T> {
  const state = runtime.get(id);
  if (!wanted || state?.phase !== 'running' || state.paused) return work();
  await unless(
    () => runtime.get(id)?.phase !== 'running',
    () => runtime.pause(id),
  );
  try {
    return await work();
  } finally {
    await unless(
      () => !runtime.get(id)?.paused,
      () => runtime.unpause(id),
    );
  }
}

/** Applies `change` unless `isSo` already holds. A failure is ignored if `isSo` holds afterwards. */
async function unless(isSo: () => boolean, change: () => Promise<void>): Promise<void> {
  if (isSo()) return;
  try {
    await change();
  } catch (error) {
    if (!isSo()) throw error;
  }
}

const runFields = [
  'User',
  'ExposedPorts',
  'Env',
  'Cmd',
  'Healthcheck',
  'Volumes',
  'WorkingDir',
  'Entrypoint',
  'OnBuild',
  'Labels',
  'StopSignal',
  'Shell',
] as const;

/** Returns the container's configuration with the request body's overrides. */
function runConfigOf(container: ContainerConfig, body: ContainerCreateDto): ImageRunConfig {
  const own = fieldsOf((container.inspect?.config ?? {}) as Shown);
  return fieldsOf(shownConfig(body, own, container.id)) as ImageRunConfig;
}

function fieldsOf(shown: Shown): ImageRunConfig {
  return Object.fromEntries(
    runFields.flatMap((name) => {
      const value = shown[name];
      return value === null || value === undefined || value === '' ? [] : [[name, value]];
    }),
  ) as ImageRunConfig;
}
