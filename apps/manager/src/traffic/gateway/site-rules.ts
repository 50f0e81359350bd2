/** Admission rules for the gateway's own labels. Pure. */
import { anyHost, hasTraefikLabels, redirectTargetOf } from '#libs/gateway';
import {
  droppedGuards,
  guards,
  serviceLabels,
  settingsOf,
  type Objections,
  type RuleInput,
} from '#libs/model';
import { openedSiteErrors } from '../../objects/services/admission/opened-sites.js';
import { providerOf } from '../../access/logins/login-tables.js';

const labels = serviceLabels.http;

export function* siteRule({ view, spec, before, isRollback }: RuleInput): Objections {
  if (before && !isRollback && droppedGuards(before.spec, spec).length === 0)
    yield* openedSiteErrors(view, before, spec).slice(0, 1);
  const { sites = [], redirectFrom, login } = settingsOf(spec).http;
  const dashboard = providerOf(view)?.host;
  if (sites.some(({ host }) => host === dashboard))
    yield labels.sites.invalid(spec, `${dashboard} is the dashboard's host name`);
  if (login && dashboard === undefined)
    yield labels.login.invalid(
      spec,
      'the cluster has no provider for logins: see "enxame sso enable --help"',
    );
  if (login && sites.some(({ host }) => host === anyHost))
    yield labels.login.invalid(spec, 'a login needs a host name, which the default route lacks');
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
