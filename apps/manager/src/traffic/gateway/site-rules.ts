/** Admission rules for the gateway's own labels. Pure. */
import { anyHost, hasTraefikLabels, redirectTargetOf } from '#libs/gateway';
import {
  managersWithout,
  serviceLabels,
  settingsOf,
  type Node,
  type Objections,
  type RuleInput,
} from '#libs/model';
import { gatewayNodes } from './gateway-nodes.js';

const labels = serviceLabels.http;

export function* siteRule({ view, spec }: RuleInput): Objections {
  const { sites = [], redirectFrom } = settingsOf(spec).http;
  if (redirectFrom && sites.length > 0) {
    const served = redirectFrom.find((name) => sites.some(({ host }) => host === name));
    if (served) yield labels.redirectFrom.invalid(spec, `${served} is also in ${labels.sites.name}`);
    if (redirectTargetOf(sites) === undefined)
      yield labels.redirectFrom.invalid(
        spec,
        `${labels.sites.name} needs a host name without "*" to redirect to`,
      );
  }
  if (sites.some(({ host, port }) => host === anyHost || port !== undefined)) {
    const old = managersWithout(view, 'sites');
    if (old.length > 0)
      yield labels.sites.invalid(spec, `to use "*" or a port, first upgrade ${namesOf(old)}`);
  }
  // Older gateways check passwords, but would reject every client of a site with an allow list.
  if (labels.allow.isSetOn(spec)) {
    const old = gatewayNodes(view).filter(({ description }) => !description.features?.includes('sites'));
    if (old.length > 0) yield labels.allow.invalid(spec, `first upgrade the gateways on ${namesOf(old)}`);
  }
  for (const guard of [labels.auth, labels.allow].filter((each) => each.isSetOn(spec))) {
    const limit = `protects only the host names in ${labels.sites.name}`;
    if (!labels.sites.isSetOn(spec)) yield guard.invalid(spec, `it ${limit}, which is not set`);
    else if (hasTraefikLabels(spec.Labels ?? {}) || spec.EndpointSpec?.Ports?.length)
      yield `${guard.name} ${limit}, not the service's published ports or Traefik routers`;
  }
}

function namesOf(nodes: readonly Readonly<Node>[]): string {
  return nodes.map(({ description }) => description.hostname).join(', ');
}
