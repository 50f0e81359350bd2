/** The node's part of a drill: starts a service's image on restored copies of its volumes, and waits for its health check. */
import { Turns } from '#libs/concurrency';
import type { ImageStore } from '#libs/images';
import type { Log } from '#libs/log';
import {
  EnxameError,
  isEnxameError,
  type ContainerId,
  type ContainerSpec,
  type NodeId,
  type RevisionItem,
  type TaskItem,
} from '#libs/model';
import {
  containerHealthOf,
  type ContainerFile,
  type ContainerRuntime,
  type VolumeStore,
} from '#libs/runtime';
import { randomBytes } from 'node:crypto';
import { existsSync, realpathSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { availableParallelism, hostname, machine } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ContainerEngine } from '../engine/containers/index.js';
import { requireSpace } from '../engine/volumes/disk-space.js';
import { removeVolumeTree } from '../engine/volumes/volume-tree.js';
import type { ClusterAccess } from '../node/cluster-access.js';
import { contextOf, createRequestOf, type TaskOnNode } from './create-request.js';
import { drillContainerOf, type DrillVolume } from './drill-container.js';
import { payloadFilesOf, type FindPayload } from './payload-files.js';
import { isFirstFile } from './project-volumes.js';

export interface DrillRequest {
  /** As recorded with the backup. */
  spec: ContainerSpec;
  serviceName: string;
  memoryBytes?: number | undefined;
  registryAuth?: RevisionItem['registryAuth'];
  payload: FindPayload;
  volumes: readonly DrillVolume[];
  signal: AbortSignal;
}

export type DrillOutcome = { outcome: 'healthy' } | { outcome: 'not-started'; reason: string };

export interface DrillDependencies {
  runtime: Pick<ContainerRuntime, 'run' | 'get' | 'list' | 'logs'>;
  containers: Pick<ContainerEngine, 'create' | 'remove'>;
  images: Pick<ImageStore, 'pull' | 'find'>;
  volumes: Pick<VolumeStore, 'scratchOf'>;
  cluster: Pick<ClusterAccess, 'locateImage'>;
  log: Log;
}

const namePrefix = 'enxame-drill-';
const checkIntervalMs = 200;
const loggedLines = 20;

export class Drills {
  readonly #deps: DrillDependencies;
  /** One drill at a time, because each runs a second copy of a service. */
  readonly #turns = new Turns();

  constructor(deps: DrillDependencies) {
    this.#deps = deps;
  }

  /** Removes what a killed agent left behind. */
  start(): void {
    void this.#turns.take(() => this.#cleanUpQuietly());
  }

  /** `restore` fills and checks the volumes' empty directories. Rejects if the container exits or does not become healthy. */
  run(
    request: DrillRequest,
    restore: (directoryOf: (volume: string) => string) => Promise<void>,
  ): Promise<DrillOutcome> {
    return this.#turns.take(async () => {
      request.signal.throwIfAborted();
      await this.#cleanUp();
      try {
        await mkdir(this.#directory, { mode: 0o700 });
        for (const { name } of request.volumes) await mkdir(this.#directoryOf(name), { recursive: true });
        await restore((name) => this.#directoryOf(name));
        return await this.#tryImage(request);
      } finally {
        await this.#cleanUpQuietly();
      }
    });
  }

  get #directory(): string {
    return this.#deps.volumes.scratchOf('drills');
  }

  #directoryOf(volume: string): string {
    return join(this.#directory, `of-${basename(volume)}`);
  }

  /**
   * Resolves a subpath, and throws if it is missing or leads outside the volume. Nothing runs on the restored files
   * yet, so they cannot change between this check and the mount.
   */
  #pathOf(volume: string, subpath: string): string {
    const root = realpathSync(this.#directoryOf(volume));
    const path = existsSync(join(root, subpath)) ? realpathSync(join(root, subpath)) : '';
    if (!`${path}/`.startsWith(`${root}/`))
      throw new EnxameError(
        'failed-precondition',
        `the backup of volume ${volume} does not contain ${subpath}`,
        { fault: { kind: 'bad-backup' } },
      );
    return this.#directoryOf(volume) + path.slice(root.length);
  }

  async #tryImage(request: DrillRequest): Promise<DrillOutcome> {
    const { containers, images, runtime, cluster } = this.#deps;
    const { spec, registryAuth: auth, signal } = request;
    await images.pull(spec.Image, { auth, cluster, forTask: true, signal });
    const health = containerHealthOf(spec.Healthcheck, images.find(spec.Image)?.config.Healthcheck);
    if (health === undefined) return { outcome: 'not-started', reason: 'the service has no health check' };
    const task = standInTask(request);
    const pathOf = (volume: string, subpath: string): string => this.#pathOf(volume, subpath);
    const { body, leftOut } = drillContainerOf(createRequestOf(task), { ...request, health, pathOf });
    const mounts = body.HostConfig?.Mounts ?? [];
    // Do not start the container unless it mounts every restored volume. A database would initialise an empty directory
    // instead, and look healthy.
    const unused = request.volumes.find(
      ({ name }) => !mounts.some(({ Source }) => `${Source}/`.startsWith(`${this.#directoryOf(name)}/`)),
    );
    if (unused !== undefined)
      return { outcome: 'not-started', reason: `the service does not mount ${unused.name}` };
    let files: ContainerFile[];
    try {
      files = payloadFilesOf(spec, contextOf(task), request.payload).filter((file) => !isFirstFile(file));
    } catch (error) {
      if (!isEnxameError(error) || error.code !== 'not-found') throw error;
      return { outcome: 'not-started', reason: error.message };
    }
    for (const { Type, Source } of mounts)
      if (Type === 'image' && Source) await images.pull(Source, { cluster, forTask: true, signal });
    const id = await containers.create(body, { name: namePrefix + randomBytes(4).toString('hex') });
    await runtime.run(id, { files });
    const failure = await this.#awaitHealth(id, signal);
    if (failure === undefined) return { outcome: 'healthy' };
    await this.#logOutput(id, request.serviceName);
    const lacking = ['a network', ...leftOut].join(' or ');
    throw new EnxameError(
      'failed-precondition',
      `${request.serviceName} ${failure} on the restored files. It ran without ${lacking}, and its output is in the agent's log`,
      { fault: { kind: 'bad-backup' } },
    );
  }

  /** Waits until the container is healthy. Returns the reason if it fails instead. */
  async #awaitHealth(id: ContainerId, signal: AbortSignal): Promise<string | undefined> {
    for (; ; await sleep(checkIntervalMs, undefined, { signal })) {
      const state = this.#deps.runtime.get(id);
      if (state === undefined) throw new EnxameError('conflict', "the drill's container was removed");
      if (state.phase === 'exited')
        return state.exit?.oomKilled ? 'ran out of memory' : `exited with code ${state.exit?.exitCode}`;
      if (state.health.status === 'healthy') return undefined;
      if (state.health.status !== 'starting') return 'did not become healthy';
      await requireSpace(this.#directory, 0, 'finish the drill');
    }
  }

  /**
   * Writes the container's output to the agent's log instead of the error, which users with the viewer role can read.
   */
  async #logOutput(id: ContainerId, service: string): Promise<void> {
    const { runtime, log } = this.#deps;
    let output = '';
    for await (const lines of runtime.logs(id, {
      follow: false,
      stdout: true,
      stderr: true,
      tail: loggedLines,
    }))
      output += lines.map(({ data }) => data.toString()).join('');
    log('warn', 'a drill failed', {
      service,
      output,
      healthCheck: runtime.get(id)?.health.log.at(-1)?.output,
    });
  }

  async #cleanUp(): Promise<void> {
    const { runtime, containers } = this.#deps;
    for (const { config } of runtime.list()) {
      const usesScratch = config.mounts.some(
        (mount) => mount.type === 'bind' && mount.source.startsWith(`${this.#directory}/`),
      );
      if (usesScratch && config.name.startsWith(namePrefix)) await containers.remove(config.id);
    }
    await removeVolumeTree(this.#directory);
  }

  #cleanUpQuietly(): Promise<void> {
    return this.#cleanUp().catch((error: unknown) =>
      this.#deps.log('warn', 'cannot clean up after a drill', { error }),
    );
  }
}

/** Returns a placeholder task with the fields that templates in a spec can refer to. */
function standInTask({ spec, serviceName, memoryBytes }: DrillRequest): TaskOnNode {
  const taskTemplate = { ContainerSpec: spec, Resources: { Limits: { MemoryBytes: memoryBytes } } };
  return {
    task: { id: 'drill', serviceId: 'drill', slot: 1 } as TaskItem,
    revision: { serviceName, serviceLabels: {}, taskTemplate } as RevisionItem,
    node: {
      id: 'drill' as NodeId,
      hostname: hostname(),
      os: 'linux',
      architecture: machine(),
      cpus: availableParallelism(),
    },
  };
}
