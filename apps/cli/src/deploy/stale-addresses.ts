/** The plan's warnings for a back end whose callers will go on using an address that is gone. */
import type { Plan, ServicePlan, Stack } from '#libs/compose';
import { addressesOf, fixedHostsIn, staleAddressLine } from '#libs/compose/changes';
import { hostNamesOf, type ServiceSpec } from '#libs/model';

type Change = { before?: ServiceSpec | undefined; after?: ServiceSpec };

/** For callers that stay behind on a network which the back end leaves. */
export function strandedCallerLines(plan: Plan, prunes: boolean, { spec, live }: ServicePlan): string[] {
  const namesOf = ({ TaskTemplate }: ServiceSpec): string[] =>
    (TaskTemplate.Networks ?? []).map(({ Target = '' }) => plan.networkNames.get(Target) ?? Target);
  const meets = (one: ServiceSpec, other: ServiceSpec): boolean =>
    namesOf(one).some((name) => namesOf(other).includes(name));
  if (live === undefined || spec.TaskTemplate === live.Spec.TaskTemplate) return [];
  const left = prunes ? [] : plan.departed;
  return [...plan.services.map((each) => each.spec), ...left]
    .filter(
      (caller) => meets(caller, live.Spec) && !meets(caller, spec) && addressesOf(spec, caller).length > 0,
    )
    .map(({ Name }) => `leaves the network on which ${Name} calls it, so the requests of ${Name} will fail`);
}

/** For a proxy that looks the name up only at its start. `all` includes the services that are pruned. */
export function staleAddressLines(
  stack: Stack,
  backEnd: ServicePlan,
  services: readonly ServicePlan[],
  all: readonly Change[],
): string[] {
  if (backEnd.action === 'unchanged') return [];
  const { spec, live, differences } = backEnd;
  const has = (each: ServiceSpec | undefined, name: string): boolean =>
    each !== undefined && hostNamesOf(each).includes(name);
  const taken = hostNamesOf(spec).filter((name) =>
    all.some(({ before, after }) => has(before, name) && !has(after, name)),
  );
  // Without a virtual address, the name stands for the tasks themselves.
  const losesAddresses =
    differences.some(({ field }) => field === 'endpoint_mode') ||
    (live?.Spec.EndpointSpec?.Mode === 'dnsrr' && spec.TaskTemplate !== live.Spec.TaskTemplate);
  return services.flatMap(({ service: { spec: caller }, live: running }) => {
    const leavesItsNetwork = (caller.TaskTemplate.Networks ?? []).some(({ Target }) =>
      differences.some(({ field, change }) => change === 'removed' && field === `network ${Target}`),
    );
    const names = losesAddresses || leavesItsNetwork ? hostNamesOf(spec) : taken;
    if (names.length === 0 || running === undefined || caller.Name === spec.Name) return [];
    const name = fixedHostsOf(stack, caller).find((host) => names.includes(host));
    return name === undefined ? [] : staleAddressLine(name, caller);
  });
}

/** The hosts in those of the service's configs that set no resolver. */
function fixedHostsOf({ payloads }: Stack, { TaskTemplate }: ServiceSpec): string[] {
  return payloads
    .filter(
      ({ kind, spec }) =>
        kind === 'config' &&
        TaskTemplate.ContainerSpec?.Configs?.some(({ ConfigName }) => ConfigName === spec.Name),
    )
    .flatMap(({ spec }) => fixedHostsIn(spec.Data));
}
