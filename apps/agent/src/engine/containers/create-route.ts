/** `POST /containers/create`. */
import type { Route } from '#libs/docker-api';
import { EnxameError, invalidArgument, isEnxameError, withFailureKind, type ContainerId } from '#libs/model';
import type { ContainerConfig, ContainerMount, ContainerNetwork } from '#libs/runtime';
import { randomBytes } from 'node:crypto';
import { availableParallelism, hostname } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { existingContainer } from '../events/container-lookup.js';
import { refuseDeparted, refuseNewKeptCopy } from '../volumes/old-copy.js';
import { exposedPorts } from './exposed-ports.js';
import { randomContainerName } from './container-name.js';
import type { ContainerRouteDependencies } from './dependencies.js';
import {
  checkRequest,
  configOf,
  hostLineOf,
  labelWarningsOf,
  networkWarningsOf,
} from './request/container-config.js';
import { checkedBody } from './request/checked-body.js';
import type { ContainerCreateDto } from './request/create-body.dto.js';
import type { TaskPlaces } from '../networks/container-networks.js';
import type { EnginePlaces } from './request/docker-paths.js';
import { checkMount, requireSource } from './request/mount-rules.js';
import { mountsOf, withTag } from './request/mount-requests.js';
import { attachmentsOf } from '../networks/attachment-requests.js';
import { fromOlderClient } from './request/older-clients.js';
import { isOfBridge, linkedHost, linksOf, type ContainerLink } from './request/links.js';
import { containerOf, namespacesOf } from './request/namespaces.js';
import { forBuildSteps, hostAsSaid, withNodeDefaults } from './request/node-defaults.js';
import { checkPlatform, platformIn, platformWarnings } from '../images/platform.js';
import { warningsOf } from './request/resources.js';
import { volumeNotice } from '../volumes/volume-events.js';

const idBytes = 32;
const nameAttemptsMax = 8;

/**
 * Lets other clients be served between the steps of a create, which are slow for a container that publishes every port.
 * It waits for two turns of the event loop: one to accept a client, and one to read its request.
 */
async function othersAreAnswered(): Promise<void> {
  await nextTurn();
  await nextTurn();
}

export function createRoute(deps: ContainerRouteDependencies): Route {
  return {
    method: 'POST',
    path: '/containers/create',
    async handler(request, response) {
      const raw = await request.json();
      await othersAreAnswered();
      const made = await createContainer(deps, fromOlderClient(raw, request.version), {
        name: request.query.get('name')?.replace(/^\//, ''),
        platform: request.query.get('platform') ?? '',
      });
      response.json(201, { Id: made.id, Warnings: made.warnings });
    },
  };
}

/** True for a body that says nothing about the container itself. */
function isEmptyConfig(raw: unknown): boolean {
  if (typeof raw !== 'object' || raw === null) return false;
  return Object.keys(raw).every((name) => name === 'HostConfig' || name === 'NetworkingConfig');
}

export interface CreateOptions {
  /** Defaults to a random name. */
  name?: string | undefined;
  platform?: string;
  /** For callers that must find the container again after a restart. Defaults to a random ID. */
  id?: ContainerId;
  /** A build step is created without the node's defaults for users' containers. */
  isBuildStep?: boolean;
  /**
   * The container's networks and addresses, as assigned by the cluster. Defaults to the networks in the request body.
   */
  places?: TaskPlaces;
  /**
   * Mounts no volumes at the image's VOLUME paths. The image's files stay visible there, and changes go to the
   * container's own layer.
   */
  withoutVolumes?: boolean;
  /** By mount target: existing volumes to use instead of new anonymous ones. */
  inheritedVolumes?: ReadonlyMap<string, string>;
}

/** Runs the checks that do not need the image, and returns the validated body. */
export async function checkedRequest(places: EnginePlaces, raw: unknown): Promise<ContainerCreateDto> {
  if (raw === undefined || raw === null || isEmptyConfig(raw))
    throw invalidArgument('config cannot be empty in order to create a container');
  const body = checkedBody(raw);
  checkRequest(body);
  try {
    for (const mount of body.HostConfig?.Mounts ?? []) {
      checkMount(mount);
      await requireSource(mount, places);
    }
  } catch (error) {
    throw withFailureKind('volume', error);
  }
  return body;
}

/** As in Docker, `NetworkDisabled` leaves a container with only loopback, whatever networks the request names. */
function applyNetworkDisabled(body: ContainerCreateDto): ContainerCreateDto {
  if (body.NetworkDisabled !== true) return body;
  return { ...body, NetworkingConfig: {}, HostConfig: { ...body.HostConfig, NetworkMode: 'none' } };
}

/** Creates a container from the body of Docker's create request. */
export async function createContainer(
  deps: ContainerRouteDependencies,
  raw: unknown,
  options: CreateOptions = {},
): Promise<{ id: ContainerId; warnings: string[] }> {
  const { images, volumes, runtime } = deps;
  const node = options.isBuildStep ? forBuildSteps(deps.node ?? {}) : (deps.node ?? {});
  const body = applyNetworkDisabled(await checkedRequest(deps, withNodeDefaults(raw, node)));
  await othersAreAnswered();
  const host = body.HostConfig ?? {};
  const reference = body.Image ?? '';
  const hasProgram = [body.Cmd, body.Entrypoint].some((argv) => argv?.some((word) => word !== ''));
  if (reference === '' && !hasProgram) throw invalidArgument('no command specified');
  const image = images.find(reference, platformIn(options.platform));
  if (image === undefined) throw new EnxameError('not-found', `No such image: ${withTag(reference)}`);
  checkPlatform(options.platform ?? '', reference, image);
  const find = (name: string): ContainerConfig => existingContainer(runtime, name).config;
  const namespaces = namespacesOf(body, host, find);
  const exposedBy = (config: ContainerConfig): string[] => exposedPorts(deps, config);
  const links = isOfBridge(host.NetworkMode ?? '') ? linksOf(host.Links ?? [], find, exposedBy) : [];
  const id = options.id ?? (randomBytes(idBytes).toString('hex') as ContainerId);
  // Skip the check for a task, because the leader places it where its data is.
  const requireHere = (source: string): void => {
    if (body.Labels?.['com.docker.swarm.task.id'] === undefined) refuseDeparted(volumes, source);
  };
  const requireAllHere = (): void => {
    for (const text of host.Binds ?? []) requireHere(text.split(':')[0]!);
    for (const { Type, Source } of host.Mounts ?? []) if (Type !== 'image') requireHere(Source ?? '');
  };
  requireAllHere();
  const before = new Set(volumes.list().map(({ name }) => name));
  const mounts = await mountsOf({
    containerId: id,
    inherited: options.inheritedVolumes,
    host,
    volumeTargets: [
      ...Object.keys(body.Volumes ?? {}),
      ...Object.keys((options.withoutVolumes !== true && image.config.Volumes) || {}),
    ],
    volumes: {
      get: (name) => volumes.get(name),
      create: (request) =>
        volumes.create({
          ...request,
          beforeCreating() {
            refuseNewKeptCopy(request.name);
            requireHere(request.name);
          },
        }),
    },
    images,
    places: deps,
    find,
  }).catch((error: unknown) => {
    throw withFailureKind('volume', error);
  });
  try {
    // Check again: if a volume has left meanwhile, a bind mount of its Docker path points nowhere on this node.
    requireAllHere();
    const base = {
      body,
      shownHost: hostAsSaid(host, raw, node),
      id,
      image,
      rootLayers: await images.rootLayers(image.id),
      mounts,
      namespaces,
      machine: { cpus: availableParallelism(), hostname: hostname() },
      links,
      hasLogPlugin: (name: string) => deps.plugins.logs.isThere(name),
      network: await networkOf(deps, id, body, {
        places: options.places,
        links,
        exposed: [
          ...new Set([
            ...Object.keys(body.ExposedPorts ?? {}),
            ...Object.keys(image.config.ExposedPorts ?? {}),
          ]),
        ],
      }),
      createdAtMs: deps.nowMs(),
    };
    await othersAreAnswered();
    await createNamed(deps, options.name, (name) => configOf({ ...base, name }));
  } catch (error) {
    await dropVolumes(deps, mounts, before);
    throw error;
  } finally {
    deps.networks?.settled(id);
  }
  for (const mount of mounts) {
    if (mount.type === 'volume' && !before.has(mount.name)) deps.notify(volumeNotice('create', mount));
  }
  const warnings = [
    ...platformWarnings(options.platform ?? '', image),
    ...warningsOf(host),
    ...networkWarningsOf(host),
    ...labelWarningsOf({ Labels: body.Labels ?? {} }),
  ];
  return { id, warnings };
}

/** Retries with another name if a generated name is already taken. */
async function createNamed(
  { runtime }: ContainerRouteDependencies,
  given: string | undefined,
  config: (name: string) => ContainerConfig,
): Promise<void> {
  for (let attempt = 0; ; attempt++) {
    try {
      await runtime.create(config(given || randomContainerName(Math.random, attempt)));
      return;
    } catch (error) {
      const isTaken = isEnxameError(error) && error.code === 'conflict';
      if (given || !isTaken || attempt === nameAttemptsMax) throw error;
    }
  }
}

/** Removes the anonymous volumes of a container whose creation failed. */
async function dropVolumes(
  { volumes, log }: ContainerRouteDependencies,
  mounts: readonly ContainerMount[],
  before: ReadonlySet<string>,
): Promise<void> {
  for (const mount of mounts) {
    if (mount.type !== 'volume' || before.has(mount.name)) continue;
    if (volumes.get(mount.name)?.anonymous !== true) continue;
    try {
      await volumes.remove(mount.name);
    } catch (error) {
      log(error, `cannot remove volume ${mount.name} after container creation failed`);
    }
  }
}

async function networkOf(
  { networks }: ContainerRouteDependencies,
  id: ContainerId,
  body: ContainerCreateDto,
  given: Pick<CreateOptions, 'places'> & { exposed: readonly string[]; links: readonly ContainerLink[] },
): Promise<ContainerNetwork> {
  const { exposed, links, places } = given;
  const host = body.HostConfig ?? {};
  const mode = host.NetworkMode || 'default';
  const joins = containerOf(mode) !== undefined;
  const isAlone = mode === 'none' || mode === 'host' || joins;
  const attached = isAlone
    ? undefined
    : places === undefined
      ? await networks?.attach(id, attachmentsOf(mode, body))
      : await networks?.attachTask(id, places);
  const gateway = attached?.interfaces[0]?.gateway ?? '127.0.0.1';
  const names = {
    searchDomains: host.DnsSearch ?? [],
    resolverOptions: host.DnsOptions ?? [],
    hosts: [
      ...(host.ExtraHosts ?? []).map((text) => hostLineOf(text, gateway)),
      ...links.map((link) => linkedHost(link)),
    ],
  };
  const nameservers = host.Dns ?? [];
  if (isAlone) return { mode: mode === 'host' ? 'host' : 'none', interfaces: [], nameservers, ...names };
  if (attached === undefined || networks === undefined) throw invalidArgument(`network ${mode} not found`);
  if (places !== undefined) return { mode: 'routed', names: 'networks', ...attached, nameservers, ...names };
  return {
    mode: 'routed',
    interfaces: attached.interfaces,
    names: 'node',
    nameservers,
    ...names,
    ports: await networks.ports.choose(
      id,
      { bindings: host.PortBindings ?? {}, publishAll: host.PublishAllPorts ?? false, exposed },
      attached.interfaces,
    ),
    ...(links.length === 0 ? {} : { links: links.map(({ container, alias }) => ({ container, alias })) }),
  };
}
