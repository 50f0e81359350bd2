/** The service labels that the scheduler reads. */
import {
  serviceLabels,
  settingsOf,
  stackLabel,
  type ClusterView,
  type Objections,
  type RuleInput,
  type Service,
  type ServiceSpec,
} from '#libs/model';

const labels = serviceLabels.placement;

/** A service that a label names. */
export interface Neighbour {
  name: string;
  /** Absent if no such service currently exists. */
  service?: Readonly<Service>;
}

export interface PlacementRules {
  packs: boolean;
  near: readonly Neighbour[];
  apart: readonly Neighbour[];
}

const none: readonly Neighbour[] = [];

export function placementRules(view: ClusterView, spec: ServiceSpec): PlacementRules {
  const { strategy, near, apart } = settingsOf(spec).placement;
  return {
    packs: strategy === 'pack',
    near: neighboursOf(view, spec, near),
    apart: neighboursOf(view, spec, apart),
  };
}

/** In a stack, `db` means the stack's own service of that name if there is one. */
function neighboursOf(view: ClusterView, spec: ServiceSpec, names?: readonly string[]): readonly Neighbour[] {
  if (names === undefined) return none;
  const stack = spec.Labels?.[stackLabel];
  return names.map((name) => {
    const service = (stack && view.serviceByName(`${stack}_${name}`)) || view.serviceByName(name);
    return service === undefined ? { name } : { name: service.spec.Name, service };
  });
}

export function* placementLabelRule({ view, spec }: RuleInput): Objections {
  const used = Object.values(labels).find((label) => label.isSetOn(spec));
  if (used === undefined) return;
  if ((spec.Mode?.Global ?? spec.Mode?.GlobalJob) !== undefined)
    yield used.invalid(
      spec,
      'this label cannot be used on a global service, which runs on every node. Use a constraint to exclude nodes',
    );
  const rules = placementRules(view, spec);
  const stack = spec.Labels?.[stackLabel];
  const ownNames = [spec.Name, spec.Name.replace(`${stack}_`, '')];
  if (rules.near.some(({ name, service }) => (service ? name === spec.Name : ownNames.includes(name))))
    yield labels.near.invalid(
      spec,
      `a service cannot list itself in this label. To put its tasks on fewer nodes, use ${labels.strategy.name}=pack`,
    );
  const both = rules.near.find(({ name }) => rules.apart.some((other) => other.name === name));
  if (both !== undefined)
    yield labels.apart.invalid(spec, `${both.name} is also listed in ${labels.near.name}`);
  // In a stack, allow names of services that do not exist yet, because a stack's services are created in any order.
  if (stack !== undefined) return;
  for (const key of ['near', 'apart'] as const)
    for (const { name, service } of rules[key])
      if (service === undefined && name !== spec.Name)
        yield `label ${labels[key].name} refers to service ${name}, which does not exist`;
}
