/** Finds which services of a stack call each other, from the addresses in their specs and configs. Pure. */
import { addressesOf } from '#libs/compose/changes';
import {
  addressesInFile,
  hostNamesOf,
  memoized,
  stackLabel,
  type ClusterView,
  type NamedUrl,
  type ServiceSpec,
} from '#libs/model';

const addressesByHost = memoized(({ Data = '' }: { Data?: string }) => {
  const byHost = new Map<string, NamedUrl[]>();
  for (const address of addressesInFile(Buffer.from(Data, 'base64').toString('latin1')))
    if (!byHost.get(address.host)?.push(address)) byHost.set(address.host, [address]);
  return byHost;
});

const configsOf = (view: ClusterView, { TaskTemplate }: ServiceSpec): Map<string, NamedUrl[]>[] =>
  (TaskTemplate.ContainerSpec?.Configs ?? [])
    .flatMap(({ ConfigID = '' }) => view.configs.get(ConfigID)?.spec ?? [])
    .map(addressesByHost);

export const configuredHosts = (view: ClusterView, caller: ServiceSpec): string[] =>
  configsOf(view, caller).flatMap((byHost) => [...byHost.keys()]);

/** A config may also have defaults and examples that are never used, so a closed port among these proves nothing. */
export function configuredAddresses(
  view: ClusterView,
  backEnd: ServiceSpec,
  caller: ServiceSpec,
): NamedUrl[] {
  const names = hostNamesOf(backEnd);
  return configsOf(view, caller).flatMap((byHost) => names.flatMap((host) => byHost.get(host) ?? []));
}

/** True if `caller` has an address of the back end, which is in the same stack. */
export const calls = (view: ClusterView, caller: ServiceSpec | undefined, backEnd: ServiceSpec): boolean =>
  caller !== undefined &&
  caller.Name !== backEnd.Name &&
  caller.Labels?.[stackLabel] === backEnd.Labels?.[stackLabel] &&
  (addressesOf(backEnd, caller).length > 0 || configuredAddresses(view, backEnd, caller).length > 0);
