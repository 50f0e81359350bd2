/** Checks a service's labels against the features' declarations. Pure. */
import {
  EnxameError,
  features,
  managersWithout,
  suggestion,
  type ClusterView,
  type LabelGroup,
  type ServiceSpec,
} from '#libs/model';
import { labelGroups } from './label-groups.js';

/** `current` is the spec that an update replaces. */
export function checkLabels(
  view: ClusterView,
  spec: ServiceSpec,
  current?: ServiceSpec,
  groups: readonly LabelGroup[] = labelGroups,
): void {
  for (const group of groups) {
    group.check(spec, view);
    // A label that the service has already must not block its other updates.
    const added = group.labels.find(
      ({ name }) => spec.Labels?.[name] !== undefined && current?.Labels?.[name] === undefined,
    );
    if (added === undefined || group.feature === undefined) continue;
    const [behind] = managersWithout(view, group.feature);
    if (behind === undefined) continue;
    throw new EnxameError(
      'failed-precondition',
      `label ${added.name} needs Enxame ${features[group.feature]} or newer on every manager, and manager ${behind.description.hostname} does not support it yet. Run "enxame upgrade" first`,
    );
  }
}

export function labelWarnings(
  view: ClusterView,
  spec: ServiceSpec,
  groups: readonly LabelGroup[] = labelGroups,
): string[] {
  const known = groups.flatMap(({ labels }) => labels.map(({ name }) => name));
  const ofContainers = Object.keys(spec.TaskTemplate.ContainerSpec?.Labels ?? {});
  return [
    ...Object.keys(spec.Labels ?? {})
      .filter((name) => /^enxame\./i.test(name) && !known.includes(name))
      .map((name) => `unknown label ${name} is ignored${suggestion(name, known, { editsMax: 20 })}`),
    ...ofContainers
      .filter((name) => known.includes(name) && spec.Labels?.[name] === undefined)
      .map(
        (name) =>
          `label ${name} is ignored on containers. Set it on the service with --label, or with deploy.labels in a compose file`,
      ),
    ...groups.flatMap((group) => group.warnings?.(spec, view) ?? []),
  ];
}
