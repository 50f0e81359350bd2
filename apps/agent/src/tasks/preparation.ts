/** Creates the container of an accepted task, which then only needs to be started. */
import { parseReference } from '#libs/images/reference';
import type { ContainerId, RevisionItem, TaskItem, VolumeFault } from '#libs/model';
import type { ContainerFile } from '#libs/runtime';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ContainerCreateDto } from '../engine/containers/request/create-body.dto.js';
import { containerSpecOf, contextOf, createRequestOf } from './create-request.js';
import { failingAs } from './failures.js';
import { nodeLocalPlacesOf, placesOf } from './network-places.js';
import { payloadFilesOf } from './payload-files.js';
import { isFirstFile, prepareProjectVolumes } from './project-volumes.js';
import type { TaskDependencies } from './dependencies.js';

export interface Preparation {
  task: TaskItem;
  revision: RevisionItem;
  containerId: ContainerId;
  signal: AbortSignal;
  /** Called after each check that finds a pinned volume unusable. */
  waitsFor(fault: VolumeFault): void;
}

const volumeCheckIntervalMs = 1_000;

/** Creates the task's container unless it exists. Rejects with a message for the task's status. */
export async function prepareContainer(deps: TaskDependencies, work: Preparation): Promise<void> {
  const { cluster, containers, images, network, node } = deps;
  const { containerId, revision, signal, task } = work;
  if (deps.runtime.get(containerId)) return;
  const place = { task, revision, node };
  const body = createRequestOf({
    ...place,
    defaultLogDriver: deps.defaultLogDriver?.(),
    blocksOutside: deps.blocksOutside?.(),
  });
  // Reject an invalid request before pulling its image.
  await containers.check(body);
  filesOf(deps, work);
  const { Image: image } = containerSpecOf(revision);
  for (const reference of [image, ...mountedImagesOf(body)]) {
    // The credentials are only for the registry of the service's own image.
    const auth =
      revision.registryAuth && parseReference(reference).domain === parseReference(image).domain
        ? revision.registryAuth
        : undefined;
    await failingAs('image', images.pull(reference, { auth, cluster, forTask: true, signal }));
  }
  await untilVolumesAreUsable(deps, work);
  await deps.volumes.inherit(task, (inheritedVolumes) => {
    signal.throwIfAborted();
    return containers.create(body, {
      id: containerId,
      inheritedVolumes,
      name: contextOf(place).task.name,
      places: {
        interfaces: placesOf(network, { containerId, task, revision }),
        nodeLocal: nodeLocalPlacesOf(revision, task),
      },
    });
  });
}

async function untilVolumesAreUsable(
  { volumes }: TaskDependencies,
  { task, signal, waitsFor }: Preparation,
): Promise<void> {
  let fault = await volumes.findFault(task, undefined);
  while (fault !== undefined) {
    waitsFor(fault);
    await sleep(volumeCheckIntervalMs, undefined, { signal });
    fault = await volumes.findFault(task, fault);
  }
}

/**
 * Populates new volumes with their initial files, and returns the remaining secrets and configs. Those are passed to
 * the start, and never written to disk.
 */
export function prepareFiles(
  deps: TaskDependencies,
  work: Pick<Preparation, 'task' | 'revision' | 'containerId'>,
): ContainerFile[] {
  const files = filesOf(deps, work);
  const { Mounts: asked = [] } = containerSpecOf(work.revision);
  if (asked.length > 0)
    prepareProjectVolumes(asked, deps.runtime.get(work.containerId)?.config.mounts ?? [], files);
  return files.filter((file) => !isFirstFile(file));
}

function filesOf(deps: TaskDependencies, work: Pick<Preparation, 'task' | 'revision'>): ContainerFile[] {
  const { task, revision } = work;
  const context = contextOf({ task, revision, node: deps.node });
  return payloadFilesOf(containerSpecOf(revision), context, deps.payload);
}

function mountedImagesOf({ HostConfig: host }: ContainerCreateDto): string[] {
  return (host?.Mounts ?? []).flatMap(({ Type, Source }) => (Type === 'image' && Source ? [Source] : []));
}
