/**
 * Services that name no network share the ingress network, where their hostnames resolve. A task with the hostname `api.example.com`
 * would get the requests that other stacks send to that domain. Pure.
 */
import type { ClusterView, ServiceSpec } from '#libs/model';

/** These expand to a text without a dot, or with a random part. Any other template could produce a domain name. */
const harmlessPlaceholders = /\{\{\s*\.(Service\.(ID|Name)|Task\.(ID|Name|Slot)|Node\.ID)\s*\}\}/g;
const nodePlaceholder = /\{\{\s*\.Node\.Hostname\s*\}\}/g;
const slotMark = '#';

/**
 * Returns the hostname of `spec` if it could answer lookups of a domain. A hostname that the stored service already has
 * is allowed, so an admin can grant it once.
 */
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

/** The new hostname of `spec`, if a service of another stack already gives it to its tasks. */
export function takenHostname(
  view: ClusterView,
  spec: ServiceSpec,
  stored: ServiceSpec | undefined,
  isOwn: (other: ServiceSpec) => boolean,
): string | undefined {
  const hostname = sharedHostnameOf(spec);
  if (!hostname || hostname === (stored && sharedHostnameOf(stored))) return undefined;
  const names = new Set(namesOf(view, spec));
  const hasSlot = [...names].some((name) => name.includes(slotMark));
  // A slot can be any number.
  const shapeOf = (name: string) => name.replace(/[\d#]+/g, slotMark);
  const shapes = new Set([...names].map(shapeOf));
  const isSame = (name: string) =>
    hasSlot || name.includes(slotMark) ? shapes.has(shapeOf(name)) : names.has(name);
  for (const { spec: other } of view.services.all())
    if (!isOwn(other) && namesOf(view, other).some(isSame)) return hostname;
  return undefined;
}

/** The hostnames that the spec's tasks can get. Leaves out those with other placeholders, such as the random ID of a task. */
function namesOf(view: ClusterView, spec: ServiceSpec): string[] {
  const pattern = (sharedHostnameOf(spec) ?? '')
    .replace(/\{\{\s*\.Service\.Name\s*\}\}/g, () => spec.Name)
    .replace(/\{\{\s*\.Task\.Slot\s*\}\}/g, slotMark);
  const names = pattern.includes('{{')
    ? Array.from(view.nodes.all(), ({ id, description }) =>
        pattern.replace(nodePlaceholder, () => description.hostname).replace(/\{\{\s*\.Node\.ID\s*\}\}/g, id),
      )
    : [pattern];
  return names.filter((name) => name !== '' && !name.includes('{{')).map((name) => name.toLowerCase());
}

function sharedHostnameOf({ TaskTemplate: { Networks, ContainerSpec } }: ServiceSpec): string | undefined {
  return Networks?.length ? undefined : ContainerSpec?.Hostname;
}
