/** `docker cp`, `docker export` and `docker diff`. */
import { queryFlag, type ApiRequest, type Route } from '#libs/docker-api';
import { decompress } from '#libs/images';
import { EnxameError, invalidArgument } from '#libs/model';
import { requireVolumesHere, userIn, type ContainerConfig } from '#libs/runtime';
import type { Stats } from 'node:fs';
import { basename, posix } from 'node:path';
import { PassThrough } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { existingContainer } from '../../events/container-lookup.js';
import type { ContainerRouteDependencies } from '../dependencies.js';
import { changesOf } from './changes.js';
import { packTree } from './pack-tree.js';
import { pathStatHeader } from './path-stat.js';
import { RootedTree, type Located } from './rooted-tree.js';
import { unpackTree } from './unpack-tree.js';

const statHeader = 'X-Docker-Container-Path-Stat';

export function archiveRoutes(deps: ContainerRouteDependencies): Route[] {
  const { runtime } = deps;
  const notify = (id: string, action: string): void => deps.notify({ type: 'container', action, id });
  return [
    {
      method: 'HEAD',
      path: '/containers/:id/archive',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        const header = await runtime.withRoot(config.id, 'whole', (root) =>
          withTree(root, async (tree) => headerOf(tree, found(tree, request))),
        );
        response.empty(200, { [statHeader]: header });
      },
    },
    {
      method: 'GET',
      path: '/containers/:id/archive',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        await runtime.withRoot(config.id, 'whole', (root, users) =>
          withTree(root, async (tree) => {
            const place = found(tree, request);
            const output = response.stream(200, {
              'Content-Type': 'application/x-tar',
              [statHeader]: headerOf(tree, place),
            });
            const as = nameInArchive(request);
            // Emit the event first, because a client may ask for past events as soon as it has the archive.
            notify(config.id, 'archive-path');
            await packTree({ from: place, as, users, to: output, signal: request.signal });
          }),
        );
      },
    },
    {
      method: 'PUT',
      path: '/containers/:id/archive',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        await putArchive(deps, config, request);
        notify(config.id, 'extract-to-dir');
        response.empty(200);
      },
    },
    {
      method: 'GET',
      path: '/containers/:id/export',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        await runtime.withRoot(config.id, 'own', (root, users) =>
          withTree(root, async (tree) => {
            const output = response.stream(200, { 'Content-Type': 'application/octet-stream' });
            const place = tree.locate('/', { follow: false }) as Located & { stats: Stats };
            notify(config.id, 'export');
            const { signal } = request;
            await packTree({ from: place, as: '', withoutTop: true, users, to: output, signal });
          }),
        );
      },
    },
    {
      method: 'GET',
      path: '/containers/:id/changes',
      async handler(request, response) {
        const { config } = existingContainer(runtime, request.params['id']);
        const upper = runtime.upperDir(config.id);
        const changes = await runtime.withRoot(config.id, 'own', (merged) =>
          runtime.withRoot(config.id, 'image', async (image) => changesOf({ upper, image, merged })),
        );
        response.json(200, changes.length === 0 ? null : changes);
      },
    },
  ];
}

function pathOf(request: ApiRequest): string {
  const path = request.query.get('path') ?? '';
  if (path === '') throw invalidArgument("missing parameter: bad parameter: 'path' cannot be empty");
  return posix.resolve('/', path) + (path.endsWith('/') || path.endsWith('/.') ? '/' : '');
}

function found(tree: RootedTree, request: ApiRequest): Located & { stats: Stats } {
  const path = pathOf(request);
  const place = tree.locate(path, { follow: path.endsWith('/') });
  if (place?.stats === undefined) throw notFound(request);
  if (path.endsWith('/') && !place.stats.isDirectory())
    throw invalidArgument(`not a directory: ${request.query.get('path')}`);
  return { ...place, stats: place.stats };
}

/**
 * Returns the name of the first entry, based on the path as the client wrote it. A symlink with a trailing slash keeps
 * its own name. The root has an empty name, so that its entries begin with one slash. `/etc/.` means the directory's
 * content.
 */
function nameInArchive(request: ApiRequest): string {
  const asked = (request.query.get('path') ?? '').replace(/\/+$/, '');
  return asked === '' ? '' : posix.basename(asked);
}

function notFound(request: ApiRequest): EnxameError {
  return new EnxameError(
    'not-found',
    `Could not find the file ${request.query.get('path') ?? ''} in container ${request.params['id'] ?? ''}`,
  );
}

function headerOf(tree: RootedTree, place: Located & { stats: Stats }): string {
  const target = place.stats.isSymbolicLink() ? tree.locate(place.path, { follow: true }) : undefined;
  return pathStatHeader({
    name: place.path === '/' ? '/' : basename(place.path),
    stats: place.stats,
    linkTarget: target?.path ?? '',
  });
}

async function withTree<T>(root: string, use: (tree: RootedTree) => Promise<T>): Promise<T> {
  const tree = new RootedTree(root);
  try {
    return await use(tree);
  } finally {
    tree.close();
  }
}

async function putArchive(
  { runtime, stateDir }: ContainerRouteDependencies,
  config: ContainerConfig,
  request: ApiRequest,
): Promise<void> {
  const path = pathOf(request);
  const requireLiveVolumes = async (): Promise<void> => {
    await requireVolumesHere({ mounts: config.mounts }, stateDir);
    const volume = runtime.fences.endedFor(config);
    if (volume !== undefined)
      throw new EnxameError(
        'conflict',
        `this node has no lease on volume ${volume}, whose standby may have taken over`,
      );
  };
  await requireLiveVolumes();
  await runtime.withRoot(config.id, 'whole', async (root, users) => {
    const into = await withTree(root, async (tree) => {
      const place = tree.locate(path, { follow: true });
      if (place?.stats === undefined) throw notFound(request);
      if (!place.stats.isDirectory()) throw invalidArgument('extraction point is not a directory');
      return place.path;
    });
    refuseReadOnly(config, into);
    // Despite its name, `copyUIDGID` gives the files to the container's user and drops the owners in the archive.
    const owner = queryFlag(request.query, 'copyUIDGID') ? ownerOf(root, config) : undefined;
    const source = new PassThrough();
    // Await both together: a client that disconnects makes both fail, and neither rejection may go unhandled.
    await Promise.all([
      pipeline(decompress(request.raw, 'the archive'), source),
      unpackTree({
        root,
        into,
        from: source,
        noOverwriteDirNonDir: queryFlag(request.query, 'noOverwriteDirNonDir'),
        owner,
        users,
      }),
    ]);
  });
  // Check again, because a volume may have left this node during the copy, and the copy must then fail.
  await requireLiveVolumes();
}

/** Returns the container's user. Undefined if none is set, in which case the owners in the archive apply. */
function ownerOf(root: string, config: ContainerConfig): { uid: number; gid: number } | undefined {
  if (config.user === '') return undefined;
  const { uid, gid } = userIn(root, config.user);
  return { uid, gid };
}

/** Throws if the path is read-only. The innermost mount decides, or the root file system if the path is in no mount. */
function refuseReadOnly(config: ContainerConfig, path: string): void {
  const inside = config.mounts
    .filter(({ target }) => path === target || path.startsWith(`${target.replace(/\/+$/, '')}/`))
    .sort((a, b) => b.target.length - a.target.length)[0];
  if (inside?.readOnly === true) throw new EnxameError('forbidden', 'mounted volume is marked read-only');
  if (inside === undefined && config.readOnlyRootfs)
    throw new EnxameError('forbidden', 'container rootfs is marked read-only');
}
