/**
 * `docker stack deploy` sends several references to one secret or config in a different order each time, and `docker
 * service update` sorts the mounts. The order has no meaning, so a change of order must not replace tasks.
 */
import type { ServiceSpec } from '#libs/model';

/**
 * Returns the spec with the order of secrets, configs and mounts from `before`, for each list whose items are
 * unchanged.
 */
export function withOrderOf(before: ServiceSpec, spec: ServiceSpec): ServiceSpec {
  const { ContainerSpec: container } = spec.TaskTemplate;
  const had = before.TaskTemplate.ContainerSpec;
  if (container === undefined || had === undefined) return spec;
  const ordered = { ...container };
  if (areSame(had.Secrets, container.Secrets)) ordered.Secrets = had.Secrets;
  if (areSame(had.Configs, container.Configs)) ordered.Configs = had.Configs;
  if (areSame(had.Mounts, container.Mounts)) ordered.Mounts = had.Mounts;
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, ContainerSpec: ordered } };
}

function areSame(a: readonly object[] | undefined, b: readonly object[] | undefined): boolean {
  const text = (list: readonly object[]): string =>
    list
      .map((each) => JSON.stringify(each))
      .sort()
      .join('\n');
  return a !== undefined && b !== undefined && a.length === b.length && text(a) === text(b);
}
