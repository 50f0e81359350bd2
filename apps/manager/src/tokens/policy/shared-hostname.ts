/**
 * Services that name no network share the ingress network, where their hostnames resolve. A task with the hostname `api.example.com`
 * would get the requests that other stacks send to that domain. Pure.
 */
import type { ClusterView, ServiceSpec } from '#libs/model';

/** These expand to a text without a dot, or with a random part. Any other template could produce a domain name. */
const harmlessPlaceholders = /\{\{\s*\.(Service\.(ID|Name)|Task\.(ID|Name|Slot)|Node\.ID)\s*\}\}/g;
const nodePlaceholder = /\{\{\s*\.Node\.Hostname\s*\}\}/g;

/** The hostname with which `spec` could answer for a domain. A service keeps what it has, so an admin can give it the name once. */
export function takenDomainName(
  view: ClusterView,
  spec: ServiceSpec,
  stored: ServiceSpec | undefined,
): string | undefined {
  const hostname = sharedHostnameOf(spec);
  if (!hostname || hostname === (stored && sharedHostnameOf(stored))) return undefined;
  const rest = hostname.replace(harmlessPlaceholders, 'x');
  const hasDottedNode = [...view.nodes.all()].some(({ description }) => description.hostname.includes('.'));
  return /[.{]/.test(hasDottedNode ? rest : rest.replace(nodePlaceholder, 'x')) ? hostname : undefined;
}

function sharedHostnameOf({ TaskTemplate: { Networks, ContainerSpec } }: ServiceSpec): string | undefined {
  return Networks?.length ? undefined : ContainerSpec?.Hostname;
}
