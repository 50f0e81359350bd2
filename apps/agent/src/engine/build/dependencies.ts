import type { ImageStore, ImageUse } from '#libs/images';
import type { ContainerId, FaultDomains, ImageId } from '#libs/model';
import type { BuildCgroup, ContainerRuntime } from '#libs/runtime';
import type { ClusterAccess } from '../../node/cluster-access.js';
import type { CacheFolders } from './cache-folders.js';

/** Dependencies that all builds of a node share. */
export interface BuildDependencies {
  images: ImageStore;
  runtime: Pick<ContainerRuntime, 'run' | 'attach' | 'wait' | 'kill' | 'upperDir' | 'get' | 'rename'>;
  cgroup: Pick<BuildCgroup, 'use'>;
  /** Creates a container as `POST /containers/create` does. */
  createContainer(body: unknown, options: { withoutVolumes: boolean }): Promise<ContainerId>;
  /** Removes a container with its anonymous volumes. */
  removeContainer(id: ContainerId): Promise<void>;
  /** Returns a container on this node that uses the image, if any. */
  inUse(id: ImageId): ImageUse | undefined;
  cluster: Pick<ClusterAccess, 'locateImage' | 'builtImages' | 'neededImages'>;
  /** The directories of cache mounts. */
  caches: CacheFolders;
  /** Address at which containers reach this node. */
  hostGateway(): string;
  /** Called at the start of each build. */
  building(): void;
  /** Called at the end of each build, however it ended. */
  built(hasFailed: boolean): void;
  /** Every call from a BuildKit client runs in its own fault domain. */
  faults: FaultDomains;
  nowMs(): number;
}
