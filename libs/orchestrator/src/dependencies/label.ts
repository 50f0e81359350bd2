/** The label `enxame.depends-on`. Pure. */
import { invalidLabel, type ClusterView, type LabelGroup, type Service, type ServiceSpec } from '#libs/model';

export const dependsOnLabel = 'enxame.depends-on';

const conditions = ['started', 'healthy', 'completed'] as const;
export type Condition = (typeof conditions)[number];

export interface Dependency {
  name: string;
  condition: Condition;
}

const dependenciesMax = 100;
const stackLabel = 'com.docker.stack.namespace';

/** The dependencies, or why the text is wrong. */
export function parseDependencies(text: string): Dependency[] | string {
  const entries = text.split(',').filter((entry) => entry.trim() !== '');
  if (entries.length > dependenciesMax) return `a service can have at most ${dependenciesMax} dependencies`;
  const dependencies: Dependency[] = [];
  for (const entry of entries) {
    const [name = '', word = 'started', ...rest] = entry.split(':').map((part) => part.trim());
    if (rest.length > 0 || !/^[a-z0-9][\w.-]{0,62}$/i.test(name))
      return 'expected SERVICE[:CONDITION], separated by commas, such as db:healthy,migrate:completed';
    const condition = conditions.find((each) => each === word);
    if (condition === undefined) return `the condition of ${name} must be started, healthy or completed`;
    dependencies.push({ name, condition });
  }
  return dependencies;
}

/** None if the label is wrong, as earlier versions stored it unchecked. */
export function dependenciesOf(spec: ServiceSpec): Dependency[] {
  const text = spec.Labels?.[dependsOnLabel];
  const parsed = text === undefined ? [] : parseDependencies(text);
  return typeof parsed === 'string' ? [] : parsed;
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

/** The names on a path from `spec` back to itself, as it would be once `spec` is stored. */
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

export const dependencyLabels: LabelGroup = {
  title: 'Start order',
  page: 'start-order.md',
  feature: 'depends-on',
  labels: [
    {
      name: dependsOnLabel,
      summary:
        'Services that must be ready before this service starts. Each name can be followed by a condition: `started` (the default), `healthy` or `completed`. While this service has a running task, additional tasks start without waiting.',
      example: 'db:healthy,migrate:completed',
    },
  ],
  check(spec, view) {
    const text = spec.Labels?.[dependsOnLabel];
    if (text === undefined) return;
    const parsed = parseDependencies(text);
    if (typeof parsed === 'string') throw invalidLabel(dependsOnLabel, text, parsed);
    const cycle = findCycle(view, spec);
    if (cycle !== undefined)
      throw invalidLabel(dependsOnLabel, text, `the dependencies form a cycle: ${cycle.join(' -> ')}`);
  },
  // A stack creates its services in any order, so a missing one is normal there.
  warnings: (spec, view) =>
    dependenciesOf(spec)
      .filter(({ name }) => spec.Labels?.[stackLabel] === undefined && !findDependency(view, spec, name))
      .map(
        ({ name }) =>
          `service ${name} does not exist: ${spec.Name} will not start until that service is created`,
      ),
};
