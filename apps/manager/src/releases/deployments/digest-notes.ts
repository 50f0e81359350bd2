/**
 * A task without a digest runs whatever its tag means when the task starts, and the cluster does not record which image
 * that was. An undo restores the spec of such a service, but cannot promise its image. Pure.
 */
import type { ClusterView } from '#libs/model';
import type { Deployment, Step } from './deployment-table.js';
import { runsOnce } from './stack-content.js';

/** The CLI recognizes the note by its first words, and then does not say that the stack is back. */
export function digestNotes(
  view: ClusterView,
  target: Readonly<Deployment>,
  steps: readonly Step[],
  restarts: readonly string[],
): string[] {
  const inDoubt = target.content.services.flatMap(({ spec }) => {
    const image = spec.TaskTemplate.ContainerSpec?.Image;
    if (image === undefined || /(^|@)sha(256|384|512):/.test(image) || runsOnce(view, spec)) return [];
    const live = view.serviceByName(spec.Name);
    const changes = steps.some(
      ({ kind, name, action }) => kind === 'service' && name === spec.Name && action !== 'keep',
    );
    const hasNewerTask =
      live && view.tasksOfService(live.id).some(({ createdAtMs }) => createdAtMs > target.updatedAtMs);
    return changes || hasNewerTask || restarts.includes(spec.Name) ? `${spec.Name} (${image})` : [];
  });
  return inDoubt.length === 0
    ? []
    : [
        `No digest was recorded for ${inDoubt.join(', ')}. If a tag has moved since deployment ${target.number}, the undo does not bring back its earlier image. To record digests, deploy with --resolve-image always.`,
      ];
}
