/** Docker's image routes, which operate only on this node's image store. */
import {
  parseFilters,
  prunableBy,
  queryFlag,
  type Filters,
  type ApiRequest,
  type ApiResponse,
  type Route,
} from '#libs/docker-api';
import {
  familiarString,
  parseReference,
  platformOf,
  withDefaultTag,
  type Image,
  type ImageStore,
  type ImageUse,
  type Progress,
} from '#libs/images';
import {
  EnxameError,
  imageCopiesParameter,
  invalidArgument,
  keepDigestsParameter,
  type ImageCopies,
  type ImageId,
} from '#libs/model';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import type { ClusterAccess } from '../../node/cluster-access.js';
import { heldImagesRoute } from './backup-routes.js';
import { download } from '../build/download.js';
import { flagOf, listFilterNames, pruneFilterNames, selectImages } from './image-filters.js';
import { neededAmong, noLeaderError } from '../../node/needed-images.js';
import { searchOf } from './image-search.js';
import { bytesOfLayers, presentHistory, presentSearchResult, sharedSizes } from './image-views.js';
import { imageFor, summaryFor } from './older-views.js';
import { checkPlatform, platformsIn } from './platform.js';
import { streamProgress } from './progress-stream.js';
import { authOf, nameOf, repositoryAndTag } from './image-names.js';

export interface ImageRouteDependencies {
  images: ImageStore;
  /** Returns a container on this node that uses the image, preferring a running one. */
  inUse(id: ImageId): ImageUse | undefined;
  /** The image of each container of this node. */
  imagesOfContainers(): ImageId[];
  cluster: Pick<ClusterAccess, 'locateImage' | 'builtImages' | 'neededImages'>;
  nowMs(): number;
}

export function imageRoutes(deps: ImageRouteDependencies): Route[] {
  const { images, inUse, cluster } = deps;
  return [
    heldImagesRoute(images),
    {
      method: 'GET',
      path: '/images/json',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), listFilterNames);
        const further = images.furtherPlatforms();
        const chosen = selectImages(images, filters, deps.nowMs()).filter(
          // Intermediate build images and a name's additional platforms are listed only with `all`.
          ({ id, tags, repoDigests }) =>
            queryFlag(request.query, 'all') ||
            tags.length + repoDigests.length > 0 ||
            (images.childrenOf(id).length === 0 && !further.has(id)),
        );
        const shared = queryFlag(request.query, 'shared-size') ? sharedSizes(images.list()) : undefined;
        const used = request.version[1] < 51 ? undefined : deps.imagesOfContainers();
        response.json(
          200,
          chosen.map((image) => ({
            ...summaryFor(request.version, image, shared?.get(image.id)),
            ...(used && { Containers: used.filter((id) => id === image.id).length }),
          })),
        );
      },
    },
    {
      method: 'GET',
      path: '/images/:name+/json',
      handler: async (request, response) =>
        response.json(200, imageFor(request.version, existing(images, request))),
    },
    {
      method: 'GET',
      path: '/images/:name+/attestations',
      handler() {
        throw new EnxameError('not-implemented', "listing an image's attestations is not supported");
      },
    },
    {
      method: 'GET',
      path: '/images/:name+/history',
      handler: async (request, response) => {
        const image = existing(images, request);
        response.json(
          200,
          presentHistory(image, (id) => images.find(id)),
        );
      },
    },
    {
      method: 'POST',
      path: '/images/load',
      async handler(request, response) {
        const quiet = queryFlag(request.query, 'quiet', true);
        const [wanted = '', ...more] = platformsIn(request.query);
        if (more.length > 0) throw invalidArgument('only one platform can be loaded at a time');
        const platform = platformOf(wanted);
        const load = async (write: (line: Progress) => void): Promise<void> => {
          const progress = (line: Progress): void => {
            if (!quiet || line.stream !== undefined) write(line);
          };
          await images.load(request.raw, progress, platform);
        };
        // SDKs look for archive errors only in the progress stream.
        await streamProgress(response, load, { failuresAsLines: true });
      },
    },
    {
      method: 'GET',
      path: '/images/get',
      async handler(request, response) {
        const names = request.query.getAll('names').filter((name) => name !== '');
        if (names.length === 0) throw invalidArgument('the "names" parameter must not be empty');
        await sendArchive(images, names, request, response);
      },
    },
    {
      method: 'GET',
      path: '/images/:name+/get',
      handler: (request, response) => sendArchive(images, [nameOf(request)], request, response),
    },
    {
      method: 'POST',
      path: '/images/:name+/push',
      async handler(request, response) {
        const name = repositoryAndTag(request.query, nameOf(request))!;
        const auth = authOf(request);
        findChecked(images, name, request);
        await streamProgress(response, async (write) => {
          await images.push(name, { auth, progress: write, signal: request.signal });
        });
      },
    },
    {
      method: 'GET',
      path: '/images/search',
      async handler(request, response) {
        const auth = authOf(request);
        const search = searchOf(request.query);
        const found = await images.search({ ...search, auth, signal: request.signal });
        response.json(200, found.filter(search.accepts).map(presentSearchResult));
      },
    },
    {
      method: 'POST',
      path: '/images/create',
      async handler(request, response) {
        if ((request.query.get('fromSrc') ?? '') !== '') return importImage(images, request, response);
        const { name, isRepository } = pullReferenceOf(request.query);
        const platform = platformOf(request.query.get('platform') ?? '');
        const auth = authOf(request);
        const { signal } = request;
        await streamProgress(response, async (write) => {
          const references = isRepository
            ? (await images.remoteTags(name, { auth, signal })).map((tag) => `${name}:${tag}`)
            : [name];
          for (const reference of references) {
            await images.pull(reference, { auth, cluster, platform, progress: write, signal });
          }
        });
      },
    },
    {
      method: 'POST',
      path: '/images/:name+/tag',
      async handler(request, response) {
        const tag = repositoryAndTag(request.query);
        if (tag === undefined) throw invalidArgument('the "repo" parameter must not be empty');
        await images.tag(nameOf(request), tag);
        response.empty(201);
      },
    },
    {
      method: 'DELETE',
      path: '/images/:name+',
      async handler(request, response) {
        const force = queryFlag(request.query, 'force');
        const keepParents = queryFlag(request.query, 'noprune');

        const name = nameOf(request);
        if (name.trim() === '') throw invalidArgument('image name cannot be blank');
        findChecked(images, name, request);
        response.json(200, await images.remove(name, { force, keepParents, inUse }));
      },
    },
    {
      method: 'POST',
      path: '/images/prune',
      async handler(request, response) {
        const filters = parseFilters(request.query.get('filters'), pruneFilterNames);
        response.json(200, await prune(deps, filters));
      },
    },
    {
      method: 'GET',
      path: '/distribution/:name+/json',
      async handler(request, response) {
        const name = nameOf(request);
        if (queryFlag(request.query, imageCopiesParameter))
          return response.json(200, await countCopies(deps, name));
        const auth = authOf(request);
        const { mediaType, digest, size, platforms } = await images.describeRemote(name, auth, cluster);
        response.json(200, { Descriptor: { mediaType, digest, size }, Platforms: platforms });
      },
    },
  ];
}

async function countCopies(
  { images, cluster }: ImageRouteDependencies,
  reference: string,
): Promise<ImageCopies> {
  const isHeld = images.find(reference) !== undefined;
  const located = await cluster.locateImage(reference, { isHeld });
  if (located === undefined)
    throw new EnxameError(
      'unavailable',
      `cannot find the nodes that have ${reference}: this node is not connected to the leader`,
    );
  return {
    copies: Number(isHeld) + located.peers.length,
    wanted: cluster.builtImages?.copiesWanted(reference) ?? 0,
  };
}

/** Throws if the image exists but is not for the platforms in the query. */
function findChecked(images: ImageStore, name: string, { query }: ApiRequest): Image | undefined {
  const image = images.find(name);
  if (image !== undefined) for (const wanted of platformsIn(query)) checkPlatform(wanted, name, image);
  return image;
}

function existing(images: ImageStore, request: ApiRequest): Image {
  const image = findChecked(images, nameOf(request), request);
  if (image === undefined) throw new EnxameError('not-found', `No such image: ${nameOf(request)}`);
  return image;
}

/** `docker import`: from the request's body, or from a URL. */
async function importImage(images: ImageStore, request: ApiRequest, response: ApiResponse): Promise<void> {
  const { query } = request;
  const source = query.get('fromSrc') ?? '-';
  const platform = platformOf(query.get('platform') ?? '');
  const options = {
    architecture: platform?.architecture,
    reference: repositoryAndTag(query),
    changes: query.getAll('changes').filter((change) => change !== ''),
    message: query.get('message') ?? '',
  };
  await streamProgress(response, async (write) => {
    let archive = request.raw;
    if (source !== '-') {
      request.raw.resume();
      const url = /^https?:/.test(source) ? source : `http://${source}`;
      const { bytes } = await download(images.outbound, url, request.signal);
      archive = Readable.from([bytes]);
    }
    write({ status: await images.importArchive(archive, options) });
  });
}

async function sendArchive(
  images: ImageStore,
  names: readonly string[],
  request: ApiRequest,
  response: ApiResponse,
): Promise<void> {
  for (const name of names) findChecked(images, name, request);
  const archive = await images.save(names, { keepsDigests: queryFlag(request.query, keepDigestsParameter) });
  const output = response.stream(200, { 'Content-Type': 'application/x-tar' });
  try {
    await pipeline(archive, output, { signal: request.signal });
  } catch (error) {
    // The response head has been sent, so breaking the connection is the only way to show that the archive is
    // incomplete.
    output.destroy();
    if (!request.signal.aborted) throw error;
  }
}

/** Combines `fromImage` and `tag` into one reference. A repository without a tag means all of its tags. */
function pullReferenceOf(query: URLSearchParams): { name: string; isRepository: boolean } {
  const name = query.get('fromImage') ?? '';
  if (name === '') throw invalidArgument('the "fromImage" parameter must not be empty');
  const tag = query.get('tag') ?? '';
  if (tag !== '') {
    return { name: `${name}${tag.startsWith('sha256:') ? '@' : ':'}${tag}`, isRepository: false };
  }
  const last = name.slice(name.lastIndexOf('/') + 1);
  return { name, isRepository: !last.includes(':') && !last.includes('@') };
}

/**
 * Returns the tags that no container was created with. At least one tag is always left out, so that the image keeps a
 * name.
 */
function unusedTags({ tags }: Image, { references = [] }: ImageUse): string[] {
  const used = new Set(references.map(tagOf));
  const unused = tags.filter((tag) => !used.has(tag));
  return unused.length === tags.length ? unused.slice(1) : unused;
}

function tagOf(reference: string): string {
  try {
    return familiarString(withDefaultTag(parseReference(reference)));
  } catch {
    // An image ID is not a valid reference.
    return reference;
  }
}

/**
 * Removes images that no container or service needs: the untagged ones, or all of them with `dangling=false`. With that
 * filter, an image that a container uses also loses its unused tags.
 */
async function prune(
  { images, inUse, cluster, nowMs }: ImageRouteDependencies,
  filters: Filters,
): Promise<Record<string, unknown>> {
  const onlyDangling = flagOf(filters, 'dangling', true);
  const isPrunable = prunableBy(filters, nowMs());
  const before = images.list();
  const isNeeded = await neededAmong({ cluster }, before);
  const hasNeededParent = ({ parent }: Image): boolean => {
    const image = parent === undefined ? undefined : images.find(parent);
    return image !== undefined && (isNeeded?.(image) || hasNeededParent(image));
  };
  const removed: object[] = [];
  for (const { id } of before) {
    const image = images.find(id);
    // Keep an image that other images were built on.
    if (image === undefined || images.childrenOf(id).length > 0) continue;
    if (isNeeded?.(image)) continue;
    // Docker does not count an image without a date as old.
    if (filters.has('until') && image.createdAtMs === 0) continue;
    if (onlyDangling && (image.tags.length > 0 || images.furtherPlatforms().has(id))) continue;
    if (!isPrunable({ labels: image.config.Labels ?? {}, createdAtMs: image.createdAtMs })) continue;
    const use = inUse(id);
    if (isNeeded === undefined && (use === undefined || unusedTags(image, use).length > 0))
      throw noLeaderError('images');
    if (use === undefined)
      removed.push(...(await images.remove(id, { force: true, keepParents: hasNeededParent(image), inUse })));
    else {
      for (const name of unusedTags(image, use))
        removed.push(...(await images.remove(name, { force: false, inUse })));
    }
  }
  return { ImagesDeleted: removed, SpaceReclaimed: bytesOfLayers(before) - bytesOfLayers(images.list()) };
}
