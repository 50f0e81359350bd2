/** Nobody reviews an automatic undo, so like a rollback it keeps the guards and replica counts that were set by hand. Pure. */
import { replicasMaxOf } from '#libs/compose/changes';
import { serviceLabels, type ClusterView, type ServiceSpec } from '#libs/model';
import { withNewFields, withNewGuards } from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import type { Deployment } from './deployment-table.js';

/** A value was set by hand if none of the deployments has it. */
export function withManualChanges(
  view: ClusterView,
  restored: ServiceSpec,
  history: readonly Readonly<Deployment>[],
): ServiceSpec {
  const live = view.serviceByName(restored.Name)?.spec;
  if (live === undefined || replicasMaxOf(live) === 0 || replicasMaxOf(restored) === 0) return restored;
  const deployed = history.flatMap(({ content }) =>
    content.services.filter(({ spec }) => spec.Name === live.Name),
  );
  const keepers =
    serviceLabels.scale.range.isSetOn(live) || !restored.Mode?.Replicated
      ? [withNewGuards]
      : [withNewGuards, withNewFields];
  return keepers.reduce((spec, keep) => {
    const results = deployed.map((each) => keep(each.spec, live, spec));
    return results.find((each) => isDeepStrictEqual(each, spec)) ?? results.at(-1) ?? spec;
  }, restored);
}
