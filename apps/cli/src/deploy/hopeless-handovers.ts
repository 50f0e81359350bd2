/** Keeps a deployment from stopping what serves for a service that is known not to start. */
import type { ApiClient } from '#libs/api-client';
import { ComposeError, imageNameOf, type Plan, type ServicePlan } from '#libs/compose';
import { exclusiveVolumeOf, takesOver } from '#libs/compose/changes';
import type { Admission } from './admission.js';
import { countCopies } from './built-copies.js';

/** `unresolved` are the images that no registry has confirmed. */
export async function refuseHopelessHandovers(
  api: ApiClient,
  plan: Plan,
  unresolved: ReadonlySet<string>,
  fit?: Admission['fit'],
): Promise<void> {
  for (const each of plan.services) {
    const { at, key, spec } = each.service;
    const image = imageNameOf(spec);
    const hasNoNode = fit?.services.some(
      ({ name, placed, wanted }) => name === spec.Name && wanted > 0 && placed === 0,
    );
    const stop = hasNoNode || unresolved.has(image) ? whatStopsFor(each, plan) : undefined;
    if (stop === undefined) continue;
    if (hasNoNode)
      throw new ComposeError(at, `${stop}, but no node accepts service ${key}. Nothing was changed`);
    if ((await countCopies(api, image)).copies === 0)
      throw new ComposeError(
        at,
        `${stop}, but no connected node has the image ${image}. Nothing was changed. If the nodes can pull it, add --resolve-image never`,
      );
  }
}

function whatStopsFor(
  { service, action, live, spec }: ServicePlan,
  { services, departed }: Plan,
): string | undefined {
  const all = [
    ...services.map((each) => ({ before: each.live?.Spec, after: each.spec })),
    ...departed.map((before) => ({ before })),
  ];
  const giver =
    action === 'recreate'
      ? live?.Spec
      : all.find((each) => takesOver({ before: live?.Spec, after: spec }, each))?.before;
  if (giver !== undefined) return `${giver.Name} would make way for service ${service.key}`;
  // The job's own fit says nothing, because it does not count the room that the stopped service frees.
  const job = services.find(
    (other) =>
      other.action !== 'unchanged' &&
      service.after.some(({ key }) => key === other.service.key) &&
      live?.ServiceStatus?.DesiredTasks &&
      exclusiveVolumeOf(live.Spec, other.spec) !== undefined,
  );
  return job && `${spec.Name} would stop for job ${job.service.key}`;
}
