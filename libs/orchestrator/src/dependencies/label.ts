/** The label `enxame.depends-on`. Pure. */
import {
  hookNameOf,
  isExclusive,
  isJob,
  serviceLabels,
  settingsOf,
  stackLabel,
  type ClusterView,
  type Dependency,
  type Objections,
  type RuleInput,
  type Service,
  type ServiceSpec,
} from '#libs/model';

export function dependenciesOf(spec: ServiceSpec): readonly Dependency[] {
  return settingsOf(spec).startOrder.dependencies ?? [];
}

/** The service names that a dependency may mean, in the order they are tried. */
function candidatesOf(spec: ServiceSpec, name: string): string[] {
  const stack = spec.Labels?.[stackLabel];
  return stack === undefined ? [name] : [`${stack}_${name}`, name];
}

export function findDependency(
  view: ClusterView,
  spec: ServiceSpec,
  name: string,
): Readonly<Service> | undefined {
  return candidatesOf(spec, name).flatMap((each) => view.serviceByName(each) ?? [])[0];
}

/** For a service with exclusive volumes: the jobs that run before it, which are its hooks and some of its dependencies. */
export function jobsBefore(view: ClusterView, spec: ServiceSpec): Readonly<Service>[] {
  if (isJob(spec) || !isExclusive(spec)) return [];
  const found = dependenciesOf(spec).flatMap(({ name }) => findDependency(view, spec, name) ?? []);
  for (let index = 0; ; index++) {
    const hook = view.serviceByName(hookNameOf(spec.Name, index));
    if (hook === undefined) return found.filter((each) => isJob(each.spec));
    found.push(hook);
  }
}

/** Returns the service names on a dependency cycle through `spec`, as the graph would be once `spec` is stored. */
function findCycle(view: ClusterView, spec: ServiceSpec): string[] | undefined {
  const specOf = (name: string) => (name === spec.Name ? spec : view.serviceByName(name)?.spec);
  const reachedFrom = new Map<ServiceSpec, ServiceSpec>();
  const queue = [spec];
  for (const from of queue) {
    for (const { name } of dependenciesOf(from)) {
      const [to] = candidatesOf(from, name).flatMap((each) => specOf(each) ?? []);
      if (to === undefined || reachedFrom.has(to)) continue;
      reachedFrom.set(to, from);
      queue.push(to);
    }
  }
  if (!reachedFrom.has(spec)) return undefined;
  const names = [spec.Name];
  for (let at = reachedFrom.get(spec)!; at !== spec; at = reachedFrom.get(at)!) names.push(at.Name);
  return [...names, spec.Name].reverse();
}

export function* dependencyRule({ view, spec }: RuleInput): Objections {
  const cycle = findCycle(view, spec);
  if (cycle !== undefined)
    yield serviceLabels.startOrder.dependencies.invalid(
      spec,
      `the dependencies form a cycle: ${cycle.join(' -> ')}`,
    );
  // A stack creates its services in any order, so a missing one is normal there.
  if (spec.Labels?.[stackLabel] !== undefined) return;
  for (const { name } of dependenciesOf(spec))
    if (!findDependency(view, spec, name))
      yield `service ${name} does not exist: ${spec.Name} will not start until that service is created`;
}
