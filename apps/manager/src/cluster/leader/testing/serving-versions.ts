/**
 * Checks that a working version is never replaced by one that only fails, and tracks the user actions that waive this
 * guarantee.
 */
import {
  canScaleToZero,
  isWanted,
  settingsOf,
  wantedReplicas,
  type ClusterView,
  type Service,
  type ServiceId,
  type TaskSpec,
} from '#libs/model';
import { isOnTrial, isRolloutActive, restsBetweenRuns } from '#libs/orchestrator';

/** `demo:errors` runs and passes its health check, but answers every request with an error. */
export function failureOf(template: TaskSpec | undefined): 'start' | 'requests' | undefined {
  const image = template?.ContainerSpec?.Image ?? '';
  if (/:(?:bad|crash)/.test(image)) return 'start';
  return image.includes(':errors') ? 'requests' : undefined;
}

export class ServingVersions {
  readonly #promised = new Set<ServiceId>();

  /** A user may insist on a version that fails, by promoting it or by rolling back to it. */
  noteInsistence({ id, spec }: Readonly<Service>): void {
    if (failureOf(spec.TaskTemplate) !== undefined) this.#promised.delete(id);
  }

  /**
   * Waives the guarantee if nothing would roll this update back. Only a rollout strategy detects failing requests.
   * Other services follow Swarm, where an interrupted update becomes the rollback's target.
   */
  noteUpdate(view: ClusterView, before: Readonly<Service>, after: Readonly<Service>): void {
    const { id, spec } = after;
    const isStopped = [before, after].some(
      (each) => restsBetweenRuns(view, each) || (wantedReplicas(each) === 0 && !canScaleToZero(each.spec)),
    );
    const rollsBack =
      canScaleToZero(spec) || (spec.UpdateConfig?.FailureAction === 'rollback' && isSettled(before));
    const isWatched =
      settingsOf(spec).rollout.strategy !== undefined ||
      (rollsBack && failureOf(spec.TaskTemplate) !== 'requests');
    const wasDown = !view.tasksOfService(id).some(isWanted) && wantedReplicas(before) !== 0;
    const hasNoNode =
      spec.Mode?.Global !== undefined &&
      ![...view.nodes.all()].some(
        (node) => node.status.state === 'ready' && node.spec.Availability === 'active',
      );
    if (isStopped || wasDown || hasNoNode || !isWatched) this.#promised.delete(id);
  }

  /** Call when the leader has nothing left to plan. */
  check(view: ClusterView): void {
    for (const service of view.services.all()) {
      const { id, spec, revisionId, updateStatus } = service;
      const failure = failureOf(spec.TaskTemplate);
      if (failure === undefined) {
        const wanted = view.tasksOfService(id).filter(isWanted);
        const serves =
          wanted.length > 0 &&
          wanted.every((task) => task.revisionId === revisionId && task.status.state === 'running');
        if (serves && isSettled(service)) this.#promised.add(id);
      } else if (this.#promised.has(id)) {
        const isBeingTried = failure === 'start' ? updateStatus?.state === 'updating' : isOnTrial(service);
        if (!isBeingTried)
          throw new Error(
            `a version that only fails has replaced one that served: ${JSON.stringify(service)}`,
          );
      }
    }
  }
}

function isSettled(service: Readonly<Service>): boolean {
  return !isRolloutActive(service) && failureOf(service.spec.TaskTemplate) === undefined;
}
