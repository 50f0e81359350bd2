/** What unsuccessful deployments have left in a stack. An undo must never return to that. Pure. */
import type { ClusterView, Service, ServiceSpec } from '#libs/model';
import { historyOf, lastRelease, specIn } from './deployment-table.js';
import { changedFields, isSameSpec, runsOnce } from './stack-content.js';

/** True if a deployment has brought the service's version, and none has succeeded with it. */
export function isUnreleased(view: ClusterView, stack: string, service: Readonly<Service>): boolean {
  const { id, spec } = service;
  const history = historyOf(view, stack);
  const at = history.findLastIndex(({ state }) => state === 'succeeded');
  const released = history[at]?.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
  if (released && isSameSpec(view, released, { ...released, TaskTemplate: spec.TaskTemplate })) return false;
  return history
    .slice(at + 1)
    .some(({ steps }) => steps.some((step) => step.objectId === id && step.hasWritten));
}

/** True if an unsuccessful deployment's new image runs in one service, and another still has the image that it was to replace. */
export function isHalfReleased(view: ClusterView, stack: string): boolean {
  const [released, latest] = [lastRelease(view, stack), historyOf(view, stack).at(-1)];
  if (released === undefined || latest?.kind !== 'deploy') return false;
  const isSameImage = (a: ServiceSpec, b: ServiceSpec): boolean =>
    !changedFields(view, a, b).includes('image');
  const sides = latest.content.services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name)?.spec;
    const old = specIn(released, spec.Name);
    if (!live || !old || runsOnce(view, spec) || isSameImage(old, spec)) return [];
    return isSameImage(live, spec) ? 'new' : isSameImage(live, old) ? 'old' : [];
  });
  return new Set(sides).size > 1;
}
