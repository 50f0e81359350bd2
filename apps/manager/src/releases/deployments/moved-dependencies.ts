/** Finds the dependencies that a service's other version looks for somewhere else, so that neither can change alone. Pure. */
import { hasOtherAddress, replicasMaxOf } from '#libs/compose/changes';
import { hostNamesOf, isJob, urlsOf, type ClusterView, type ServiceSpec } from '#libs/model';
import { isHalted } from '#libs/orchestrator';
import type { DeployedService } from './deployment-table.js';
import { calls, configuredHosts } from './service-calls.js';

type Versions = Record<'before' | 'after', ServiceSpec | undefined>;

export const networksOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.Networks ?? [];

export const sharesNetwork = (one: ServiceSpec, other: ServiceSpec): boolean =>
  networksOf(one).some(({ Target }) => networksOf(other).some((each) => each.Target === Target));

/** True if the caller's next version would not reach the dependency's present one, because of a network, name or port. */
export function hasMoved(dependency: Versions, caller: Versions): boolean {
  const { before: present, after: next } = dependency;
  if (!present || !next || !caller.before || !caller.after) return false;
  const isOnOtherNetwork = sharesNetwork(caller.after, next) && !sharesNetwork(caller.after, present);
  return isOnOtherNetwork || hasOtherAddress(dependency, caller);
}

/** True if the caller runs, and its next version would call a back end that is new to it or does not run yet, as after a rename. */
function isAdded(view: ClusterView, backEnd: ServiceSpec, caller: ServiceSpec): boolean {
  const runs = ({ Name }: ServiceSpec): boolean => {
    const live = view.serviceByName(Name);
    return live !== undefined && !isHalted(live) && replicasMaxOf(live.spec) !== 0;
  };
  const isNew = !runs(backEnd) || !calls(view, view.serviceByName(caller.Name)?.spec, backEnd);
  return runs(caller) && isNew && replicasMaxOf(backEnd) !== 0 && !isJob(backEnd);
}

/** A caller follows a back end that its URL names, if that is new or moves to another network or address, even without `depends_on`. */
export function withMovedBackEnds(view: ClusterView, sent: readonly DeployedService[]): DeployedService[] {
  const services = new Map(sent.map((service) => [service.spec.Name, service]));
  const versionsOf = (after: ServiceSpec): Versions => ({
    before: view.serviceByName(after.Name)?.spec,
    after,
  });
  const waitsFor = (name: string, other: string, seen = new Set<string>()): boolean =>
    name === other ||
    (!seen.has(name) &&
      (services.get(name)?.after ?? []).some((each) => waitsFor(each.name, other, seen.add(name))));
  const byHost = new Map<string, ServiceSpec[]>();
  for (const { spec } of sent)
    for (const host of hostNamesOf(spec)) byHost.set(host, [...(byHost.get(host) ?? []), spec]);
  const calledBy = (caller: ServiceSpec): Set<ServiceSpec> =>
    new Set(
      [...urlsOf(caller).map(({ host }) => host), ...configuredHosts(view, caller)].flatMap(
        (host) => byHost.get(host) ?? [],
      ),
    );
  for (const { spec: caller } of sent)
    for (const backEnd of calledBy(caller)) {
      const service = services.get(caller.Name)!;
      const follows = isAdded(view, backEnd, caller) || hasMoved(versionsOf(backEnd), versionsOf(caller));
      const isOrdered = (): boolean =>
        service.after.some(({ name }) => name === backEnd.Name) || waitsFor(backEnd.Name, caller.Name);
      if (follows && !isOrdered())
        services.set(caller.Name, {
          ...service,
          after: [...service.after, { name: backEnd.Name, isRequired: true }],
        });
    }
  return [...services.values()];
}
