/**
 * Answers the nodes' image queries on the leader: which nodes have an image, what its tag resolves to on them, and
 * which nodes may fetch it.
 */
import type { BuiltImage, ClusterStore, ClusterView, NodeId, Task } from '#libs/model';
import type { session } from '#libs/rpc';
import { deployments } from '../../releases/deployments/deployment-table.js';
import { builtImagesOf, builtImagesOfDeployment } from './built-images.js';
import { comparableReference, ImageLocations } from './image-locations.js';
import { ImageTags } from './image-tags.js';
import { neededVolumes, snapshotVolumes } from './needed-volumes.js';
import { oldBuilds, removableImages } from './removable-images.js';

export interface ImageDirectoryOptions {
  store: Pick<ClusterStore, 'view'>;
  /** Returns the engine port of a connected node. */
  engineOf(nodeId: NodeId): { host: string; port: number } | undefined;
}

export class ImageDirectory {
  readonly #options: ImageDirectoryOptions;
  #locations = new ImageLocations();
  #tags = new ImageTags();

  constructor(options: ImageDirectoryOptions) {
    this.#options = options;
  }

  set(nodeId: NodeId, { images, tags }: session.ImageList): void {
    this.#locations.set(nodeId, images);
    this.#tags.set(nodeId, tags);
  }

  disconnect(nodeId: NodeId): void {
    this.#locations.delete(nodeId);
    this.#tags.disconnect(nodeId);
  }

  forget(nodeId: NodeId): void {
    this.#tags.delete(nodeId);
  }

  clear(): void {
    this.#locations = new ImageLocations();
    this.#tags = new ImageTags();
  }

  locate(asker: NodeId, { queryId, reference }: session.ImageQuery): session.ImageLocations {
    const { store, engineOf } = this.#options;
    const managers = store
      .view()
      .managers()
      .filter(({ status }) => status.state !== 'down');
    const managerIds = managers.map(({ id }) => id);
    const locations: session.ImageLocation[] = [];
    for (const nodeId of this.#locations.holders(reference)) {
      const engine = nodeId === asker ? undefined : engineOf(nodeId);
      if (engine === undefined) continue;
      locations.push({ nodeId, address: engine.host, enginePort: engine.port, listsTags: true });
    }
    const awaitsManagers = managers.some(
      ({ id, manager }) => manager?.reachability !== 'unreachable' && !this.#tags.has(id),
    );
    return { queryId, locations, tags: this.#tags.claims(reference, asker, managerIds), awaitsManagers };
  }

  cleanup(asker: NodeId, { queryId, images, volumes }: session.ImageCleanupQuery): session.ImageCleanup {
    const view = this.#options.store.view();
    return {
      queryId,
      removableIds: removableImages(view, this.#locations, asker, images),
      oldBuildIds: oldBuilds(view, images),
      neededVolumes: [...neededVolumes(view, volumes), ...snapshotVolumes(view, volumes)],
      hasCheckedVolumes: true,
    };
  }

  access({ queryId, nodeId, references }: session.ImageAccessQuery): session.ImageAccess {
    const view = this.#options.store.view();
    const node = view.nodes.get(nodeId);
    const names = new Set(references.map(comparableReference));
    const uses = (task: Readonly<Task>): boolean =>
      imagesOf(view, task).some((image) => names.has(comparableReference(image)));
    const keeps = (images: readonly BuiltImage[]): boolean =>
      images.some(
        ({ reference, keepers }) =>
          keepers.includes(nodeId as NodeId) && names.has(comparableReference(reference)),
      );
    const hasTask =
      node !== undefined &&
      names.size > 0 &&
      (view.tasksOfNode(node.id).some(uses) ||
        [...view.services.all()].some((service) => keeps(builtImagesOf(view, service))) ||
        [...deployments.rows(view).all()].some(({ id }) => keeps(builtImagesOfDeployment(view, id))));
    return { queryId, isMember: node !== undefined, hasTask };
  }
}

/** Returns the task's image and the images that it mounts. Empty once the task is meant to stop. */
function imagesOf(view: ClusterView, { desiredState, revisionId }: Readonly<Task>): string[] {
  if (desiredState === 'shutdown' || desiredState === 'remove') return [];
  const { Image = '', Mounts = [] } = view.revisions.get(revisionId)?.taskTemplate.ContainerSpec ?? {};
  return [Image, ...Mounts.flatMap(({ Type, Source }) => (Type === 'image' && Source ? [Source] : []))];
}
