/** The service labels that the scheduler reads. */
import {
  invalidLabel,
  serviceNamePattern,
  type ClusterView,
  type LabelGroup,
  type Service,
  type ServiceSpec,
} from '#libs/model';

const placementLabel = 'enxame.placement';
const nearLabel = 'enxame.near';
const apartLabel = 'enxame.apart';
const namesMax = 20;

/** A service that a label names. */
export interface Neighbour {
  name: string;
  /** Absent: no such service exists now. */
  service?: Readonly<Service>;
}

export interface PlacementRules {
  packs: boolean;
  near: readonly Neighbour[];
  apart: readonly Neighbour[];
}

const none: readonly Neighbour[] = [];

export function placementRules(view: ClusterView, spec: ServiceSpec): PlacementRules {
  return {
    packs: spec.Labels?.[placementLabel]?.trim() === 'pack',
    near: neighboursOf(view, spec, nearLabel),
    apart: neighboursOf(view, spec, apartLabel),
  };
}

/** In a stack, `db` means the stack's own service of that name if there is one. */
function neighboursOf(
  view: ClusterView,
  { Labels: labels }: ServiceSpec,
  label: string,
): readonly Neighbour[] {
  const value = labels?.[label];
  if (value === undefined) return none;
  const stack = labels?.['com.docker.stack.namespace'];
  return namesIn(value).map((name) => {
    const service = (stack && view.serviceByName(`${stack}_${name}`)) || view.serviceByName(name);
    return service === undefined ? { name } : { name: service.spec.Name, service };
  });
}

function namesIn(value: string): string[] {
  return value.split(/[\s,]+/).filter(Boolean);
}

function checkNames(label: string, value: string | undefined): void {
  if (value === undefined) return;
  const names = namesIn(value);
  if (names.length === 0 || names.length > namesMax || !names.every((name) => serviceNamePattern.test(name)))
    throw invalidLabel(label, value, `it must list 1 to ${namesMax} service names, separated by commas`);
}

export const placementLabels: LabelGroup = {
  title: 'Placement',
  page: 'placement.md',
  feature: 'placement',
  labels: [
    {
      name: placementLabel,
      summary:
        '`spread` distributes the tasks evenly across the nodes. `pack` puts each task on the fullest node that still has room for it.',
      example: 'pack',
      default: 'spread',
    },
    {
      name: nearLabel,
      summary: 'Place tasks only on nodes that have a task from every listed service.',
      example: 'cache',
    },
    {
      name: apartLabel,
      summary: 'Never place tasks on a node that has a task from any of the listed services.',
      example: 'db,search',
    },
  ],
  check(spec, view) {
    const { Labels: labels = {}, Mode: mode } = spec;
    const strategy = labels[placementLabel];
    if (strategy !== undefined && !['spread', 'pack'].includes(strategy.trim()))
      throw invalidLabel(placementLabel, strategy, 'it must be "spread" or "pack"');
    for (const label of [nearLabel, apartLabel]) checkNames(label, labels[label]);
    const used = [placementLabel, nearLabel, apartLabel].find((label) => labels[label] !== undefined);
    if (used !== undefined && (mode?.Global ?? mode?.GlobalJob) !== undefined)
      throw invalidLabel(
        used,
        labels[used]!,
        'this label cannot be used on a global service, which runs on every node. Use a constraint to exclude nodes',
      );
    const { near, apart } = placementRules(view, spec);
    const ownNames = [spec.Name, spec.Name.replace(`${labels['com.docker.stack.namespace']}_`, '')];
    if (near.some(({ name, service }) => (service ? name === spec.Name : ownNames.includes(name))))
      throw invalidLabel(
        nearLabel,
        labels[nearLabel]!,
        `a service cannot list itself in this label. To put its tasks on fewer nodes, use ${placementLabel}=pack`,
      );
    const both = near.find(({ name }) => apart.some((other) => other.name === name));
    if (both !== undefined)
      throw invalidLabel(apartLabel, labels[apartLabel]!, `${both.name} is also listed in ${nearLabel}`);
  },
  warnings(spec, view) {
    // A stack's services are created in any order.
    if (spec.Labels?.['com.docker.stack.namespace'] !== undefined) return [];
    return [nearLabel, apartLabel].flatMap((label) =>
      neighboursOf(view, spec, label)
        .filter(({ name, service }) => service === undefined && name !== spec.Name)
        .map(({ name }) => `label ${label} refers to service ${name}, which does not exist`),
    );
  },
};
