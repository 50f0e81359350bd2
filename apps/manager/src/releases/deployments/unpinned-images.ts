/**
 * A task without a digest runs whatever its tag means when the task starts. A deployment that succeeds therefore
 * records which images its tasks ran, and an undo names those by digest. Pure.
 */
import { mountedDataOf, replicasMaxOf } from '#libs/compose/changes';
import { type Service, wantedReplicas, type ClusterView } from '#libs/model';
import {
  exitsOnPurpose,
  hasTagMoved,
  isTaskOf,
  mayExit,
  runs,
  tasksOf,
  unpinnedImageOf,
  withImage,
} from '#libs/orchestrator';
import type { DeployedService, Deployment, StackContent, Step } from './deployment-table.js';
import { isSameSpec, runsOnce } from './stack-content.js';

/** A worker that exits with code 0 and is started again has no task between its runs. */
const isPeriodic = (view: ClusterView, service: Readonly<Service>): boolean =>
  mayExit(view, service) &&
  !exitsOnPurpose(service.spec) &&
  view.tasksOfService(service.id).some(({ status }) => status.state === 'complete');

/** Adds the images that the tasks run. A service that sleeps or waits for its schedule counts with its last task. */
export function withRunningImages(view: ClusterView, content: StackContent): StackContent {
  const services = content.services.map((service) => {
    const name = unpinnedImageOf(service.spec);
    if (name === undefined || service.image !== undefined) return service;
    const tasks = tasksOf(view, service.spec).filter(
      ({ revisionId, status }) =>
        status.container && view.revisions.get(revisionId)?.taskTemplate.ContainerSpec?.Image === name,
    );
    const { revisionId } = view.serviceByName(service.spec.Name) ?? {};
    const witnesses = tasks.some(runs)
      ? tasks.filter(runs)
      : tasks
          .filter((task) => task.revisionId === revisionId)
          .sort((a, b) => a.version - b.version)
          .slice(-1);
    const [image, ...others] = witnesses.map(({ status }) => status.container?.image);
    return image && others.every((other) => other?.id === image.id) ? { ...service, image } : service;
  });
  return { ...content, services };
}

/**
 * Names the recorded image by its digest, unless the undo starts no task of the service and its tag has not moved:
 * such a service stays unchanged. `restored` lists the volumes whose services stop for a restore.
 */
export function withRecordedImage(
  view: ClusterView,
  service: DeployedService,
  restored: readonly string[],
): DeployedService {
  const { spec, image } = service;
  const name = unpinnedImageOf(spec);
  if (name === undefined || image === undefined) return service;
  const running = tasksOf(view, spec).filter(runs);
  const kept = running.filter((task) => isTaskOf(view, spec, task));
  const live = view.serviceByName(spec.Name);
  const wanted = spec.Mode?.Replicated?.Replicas ?? (live && wantedReplicas(live)) ?? running.length;
  const isResting = live !== undefined && isPeriodic(view, live) && isSameSpec(view, live.spec, spec);
  const needsNoTask =
    (kept.length >= Math.max(1, wanted) || isResting) &&
    kept.every(({ status }) => status.container?.image?.id === image.id) &&
    // A restore stops the services that mount its volumes, and all that change.
    (restored.length === 0 ||
      (isSameSpec(view, live!.spec, spec) &&
        !mountedDataOf(spec).some((data) => restored.includes(data.name))));
  return needsNoTask && !hasTagMoved(view, spec, image)
    ? service
    : { ...service, spec: withImage(spec, image) };
}

/** Names the services whose image is unknown, as when they had no task. */
export function digestNotes(
  view: ClusterView,
  target: Readonly<Deployment>,
  steps: readonly Step[],
  restarts: readonly string[],
): string[] {
  const inDoubt = target.content.services.flatMap(({ spec, image }) => {
    const name = unpinnedImageOf(spec);
    if (name === undefined || image !== undefined || runsOnce(view, spec) || replicasMaxOf(spec) === 0)
      return [];
    const changes = steps.some(
      (step) => step.kind === 'service' && step.name === spec.Name && step.action !== 'keep',
    );
    const hasNewerTask = tasksOf(view, spec).some(({ createdAtMs }) => createdAtMs > target.updatedAtMs);
    return changes || hasNewerTask || restarts.includes(spec.Name) ? `${spec.Name} (${name})` : [];
  });
  return inDoubt.length === 0
    ? []
    : [
        `No digest was recorded for ${inDoubt.join(', ')}. If a tag has moved since deployment ${target.number}, the undo does not bring back its earlier image. To record digests, deploy with --resolve-image always.`,
      ];
}
