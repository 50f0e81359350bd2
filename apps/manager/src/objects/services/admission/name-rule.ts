/** Warns when a service takes a DNS name by which others already reach another service. Pure. */
import {
  settingsOf,
  stackLabel,
  type ClusterView,
  type NetworkId,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';

const stackOf = ({ Labels }: ServiceSpec): string | undefined => Labels?.[stackLabel];
const isSameStack = (a: ServiceSpec, b: ServiceSpec): boolean =>
  a.Name === b.Name || (stackOf(a) !== undefined && stackOf(a) === stackOf(b));
const networksOf = ({ TaskTemplate }: ServiceSpec): NetworkId[] =>
  (TaskTemplate.Networks ?? []).map(({ Target }) => Target as NetworkId);

function namesOn(network: NetworkId, spec: ServiceSpec | undefined): string[] {
  const attachment = spec?.TaskTemplate.Networks?.find(({ Target }) => Target === network);
  if (spec === undefined || attachment === undefined) return [];
  const names = [spec.Name, ...(attachment.Aliases ?? []), ...(settingsOf(spec).compose.aliases ?? [])];
  return [...new Set(names.map((name) => name.toLowerCase()))];
}

export function* ambiguousNameRule({ view, spec, before }: RuleInput): Objections {
  const foreignersOn = (network: NetworkId): ServiceSpec[] =>
    [...view.servicesOfNetwork(network)]
      .map((each) => each.spec)
      .filter((other) => !isSameStack(other, spec));
  for (const network of networksOf(spec)) {
    const known = namesOn(network, before?.spec);
    // A service's own name is unique, so only its aliases need to be checked.
    const added = namesOn(network, spec)
      .slice(1)
      .filter((name) => !known.includes(name));
    const callers = added.length === 0 ? [] : foreignersOn(network);
    const reachable = [...new Set(callers.flatMap(networksOf))];
    for (const name of added) {
      const owners = new Map(
        reachable.map((id) => [id, foreignersOn(id).filter((other) => namesOn(id, other).includes(name))]),
      );
      for (const caller of callers) {
        const reached = networksOf(caller).flatMap((id) => owners.get(id) ?? []);
        // A caller always resolves a name to its own stack's service first, so it is not affected.
        if (reached.length === 0 || reached.some((owner) => isSameStack(owner, caller))) continue;
        yield `the name ${name} becomes ambiguous on network ${view.networks.get(network)?.spec.Name}: for ${caller.Name}, it may now lead to ${spec.Name} instead of ${reached[0]!.Name}. Use the full service names there, or rename this service`;
        break;
      }
    }
  }
}

/**
 * Lists the DNS names that a calling service resolves to several services, none of them in its own stack. Each name is
 * listed with one such caller.
 */
export function ambiguousNames(view: ClusterView): { name: string; caller: string; owners: string[] }[] {
  const specs = Array.from(view.services.all(), ({ spec }) => spec);
  const byName = new Map<string, Map<NetworkId, ServiceSpec[]>>();
  for (const spec of specs)
    for (const network of networksOf(spec))
      for (const name of namesOn(network, spec)) {
        const ownersOn = byName.get(name) ?? new Map<NetworkId, ServiceSpec[]>();
        byName.set(name, ownersOn.set(network, [...(ownersOn.get(network) ?? []), spec]));
      }
  const areOfOneStack = (some: ServiceSpec[]): boolean => some.every((each) => isSameStack(each, some[0]!));
  return [...byName].flatMap(([name, ownersOn]) => {
    if (areOfOneStack([...ownersOn.values()].flat())) return [];
    for (const caller of specs) {
      const owners = networksOf(caller).flatMap((id) => ownersOn.get(id) ?? []);
      if (owners.some((owner) => isSameStack(owner, caller)) || areOfOneStack(owners)) continue;
      return { name, caller: caller.Name, owners: [...new Set(owners.map(({ Name }) => Name))].sort() };
    }
    return [];
  });
}
