/** The names that need a certificate, grouped by the service that determines the certificate's source. */
import { claimedAtMs, hostsOf, ruleClaims, type ServiceRoutes } from '#libs/gateway';
import { groupBy, type ClusterView } from '#libs/model';
import { routesIn } from '../gateway/cluster-routes.js';
import type { Site } from './certificate-plan.js';
import { ownCertificateOf } from './own-certificate.js';
import { acmeSettingsOf } from './certificate-tables.js';
import { previewPolicies } from '../../releases/previews/preview-tables.js';
import { providerOf } from '../../access/logins/login-tables.js';

type Routed = Readonly<ServiceRoutes>;

/** Undefined while the cluster has no route. */
export function sitesIn(view: ClusterView): Site[] | undefined {
  const table = routesIn(view);
  const dashboard = providerOf(view)?.host;
  if (!table.hasRoutes && dashboard === undefined) return undefined;
  const ownOf = ({ service }: Routed): Site['own'] =>
    ownCertificateOf(view, view.services.get(service.id)!.spec);
  const named = [...table.all()].flatMap((routed) =>
    routed.routes.flatMap(({ certificateNames }) => certificateNames.map((name) => ({ name, routed }))),
  );
  const byName = groupBy(named, ({ name }) => name);
  const deciderOf = (name: string): Routed => {
    const sharing = byName.get(name)!.map(({ routed }) => routed);
    if (sharing.length === 1) return sharing[0]!;
    // A service of another stack that adds a path to the host must not replace its certificate.
    const [first] = sharing.sort(
      (a, b) => sinceMs(a, name) - sinceMs(b, name) || (a.service.id < b.service.id ? -1 : 1),
    );
    return sharing.find((each) => each.service.stack === first!.service.stack && ownOf(each)) ?? first!;
  };
  const hosts = [...byName.keys()].filter((name) => name !== dashboard);
  const sites = Array.from(groupBy(hosts, deciderOf), ([routed, names]) => ({
    names,
    own: ownOf(routed),
  }));
  // One wildcard for all previews of a project keeps them out of the CA's rate limits and public logs.
  const wildcards = (acmeSettingsOf(view)?.dns ? [...previewPolicies.rows(view).all()] : [])
    .map(({ terms }) => `*.${terms.domain}`)
    .filter((name) => !byName.has(name));
  return [...sites, ...wildcards.concat(dashboard ?? []).map((name) => ({ names: [name], own: undefined }))];
}

/**
 * Returns the time since which the service has had a rule for the name. Hosts that appear only in Traefik's
 * `tls.domains` have no rule, and sort last.
 */
function sinceMs({ service, routes }: Routed, name: string): number {
  const claims = routes.flatMap(({ rules, schemes }) =>
    rules.filter(({ match }) => hostsOf(match).includes(name)).flatMap((rule) => ruleClaims(rule, schemes)),
  );
  return Math.min(Number.MAX_SAFE_INTEGER, ...claims.map((claim) => claimedAtMs(service, claim)));
}
