/** Admission rules for the gateway's own labels. Pure. */
import { hasTraefikLabels, redirectTargetOf } from '#libs/gateway';
import {
  droppedGuards,
  guards,
  serviceLabels,
  settingsOf,
  type Objections,
  type RuleInput,
} from '#libs/model';
import { openedSiteErrors } from '../../objects/services/admission/opened-sites.js';

const labels = serviceLabels.http;

export function* siteRule({ view, spec, before, isRollback }: RuleInput): Objections {
  if (before && !isRollback && droppedGuards(before.spec, spec).length === 0)
    yield* openedSiteErrors(view, before, spec).slice(0, 1);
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
  for (const { label: guard } of guards.filter((each) => each.protects === 'sites' && each.isOn(spec))) {
    const limit = `protects only the host names in ${labels.sites.name}`;
    if (!labels.sites.isSetOn(spec)) yield guard.invalid(spec, `it ${limit}, which is not set`);
    else if (hasTraefikLabels(spec.Labels ?? {}) || spec.EndpointSpec?.Ports?.length)
      yield `${guard.name} ${limit}, not the service's published ports or Traefik routers`;
  }
}
