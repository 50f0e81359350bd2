/**
 * Services that name no network share the ingress network. There they reach each other's unpublished ports, and a task's
 * hostname answers the others' lookups. So a token that is limited to stacks must stay off it. Pure.
 */
import { parkedLabel, type ServiceSpec } from '#libs/model';

const isOnIngress = ({ TaskTemplate, Networks }: ServiceSpec): boolean =>
  !TaskTemplate.Networks?.length && !Networks?.length;
const hostnameOf = ({ TaskTemplate }: ServiceSpec): string => TaskTemplate.ContainerSpec?.Hostname ?? '';

/** A service that is there already may stay, under the same hostname, so an admin can grant that once. */
export function entersIngress(spec: ServiceSpec, stored: ServiceSpec | undefined): boolean {
  if (!isOnIngress(spec)) return false;
  // A parked service has lost its networks, and runs nowhere.
  const isThere = stored !== undefined && isOnIngress(stored) && stored.Labels?.[parkedLabel] === undefined;
  return !isThere || hostnameOf(spec) !== hostnameOf(stored);
}
