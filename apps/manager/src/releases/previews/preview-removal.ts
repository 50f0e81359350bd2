/** What the store holds of a preview, and the changes that remove it. Pure. */
import { isTerminal, type Change, type ClusterView, type Node } from '#libs/model';
import {
  heldServices,
  lostVolumes,
  stackSnapshots,
  standbys,
  volumeHomes,
  volumeLocations,
  volumeLocks,
  volumeMoves,
} from '#libs/orchestrator';
import { recordedNodesOf } from '../../data/volumes/move-rules.js';
import { planRemoval, type WriteContext } from '../../objects/services/service-changes.js';
import { deployments, historyOf } from '../deployments/deployment-table.js';
import { owns, type Preview } from './preview-tables.js';

/** Deleting the history also ends a deployment that is running. */
export function planServicesRemoved(context: WriteContext, preview: Readonly<Preview>): Change[] {
  const { view } = context;
  const held = [...heldServices.rows(view).all()].filter(({ stack }) => stack === preview.id);
  return [
    ...historyOf(view, preview.id).map(({ id }) => deployments.delete(id)),
    ...held.map(({ id }) => heldServices.delete(id)),
    ...[...view.services.all()]
      .filter(({ spec }) => owns(preview, spec.Name))
      .flatMap((service) => planRemoval(context, service)),
  ];
}

/** True while something on a node that is up may still use the preview's volumes. */
export function isStopping(view: ClusterView, preview: Readonly<Preview>): boolean {
  const revisions = [...view.revisions.all()].filter(({ serviceName }) => owns(preview, serviceName));
  const tasks = [...new Set(revisions.map(({ serviceId }) => serviceId))].flatMap((id) =>
    view.tasksOfService(id),
  );
  const isUp = (nodeId = ''): boolean => (view.nodes.get(nodeId)?.status.state ?? 'down') !== 'down';
  return (
    tasks.some(({ nodeId, status }) => isUp(nodeId) && !isTerminal(status.state)) ||
    [...volumeLocks.rows(view).all()].some(({ id }) => owns(preview, id)) ||
    [...standbys.rows(view).all()].some(
      ({ volumes, isDiscarded }) => !isDiscarded && volumes.some((name) => owns(preview, name)),
    )
  );
}

/**
 * A removal waits for every node that has been up since the preview began. New data waits only for those that have the
 * old, and the removal cleans up the others.
 */
export function mustAwait(
  view: ClusterView,
  preview: Readonly<Preview>,
  { id, updatedAtMs }: Readonly<Node>,
): boolean {
  if (preview.state === 'removing') return updatedAtMs >= preview.createdAtMs;
  return [...volumeHomes.rows(view).all()].some(
    (home) => owns(preview, home.id) && recordedNodesOf(view, home.id).some((node) => node.id === id),
  );
}

export function planVolumesForgotten(view: ClusterView, preview: Readonly<Preview>): Change[] {
  const rows = [volumeHomes, volumeLocations, volumeMoves, lostVolumes].flatMap((table) =>
    table
      .rows(view)
      .startingWith(`${preview.id}_`)
      .map(({ id }) => table.delete(id)),
  );
  return [
    ...rows,
    ...stackSnapshots.where(view, 'stack', preview.id).map(({ id }) => stackSnapshots.delete(id)),
  ];
}

export function planObjectsRemoved(
  view: ClusterView,
  preview: Readonly<Preview>,
  tables: readonly ('secrets' | 'configs' | 'networks')[],
): Change[] {
  return tables.flatMap((table) =>
    [...view[table].all()]
      .filter(({ spec }) => owns(preview, spec.Name))
      .map(({ id }) => ({ op: 'delete', table, id }) as Change),
  );
}
