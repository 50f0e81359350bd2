/**
 * Finds Traefik labels that were never checked against a token's permissions. A stored service may have been
 * admitted without that check, while the gateway ignored the labels. Pure.
 */
import { borrowedMiddlewares, hasTraefikLabels, traefikSetup, type TraefikConfig } from '#libs/gateway';
import type { ClusterView, Service } from '#libs/model';
import { inScope, type Access } from '../../../api/routing/index.js';
import { Ownership } from '../../../access/tokens/policy/ownership.js';
import { tokenTable } from '../../../access/tokens/token-table.js';
import { routesIn } from '../cluster-routes.js';
import { refusalIn, type RouteScope } from '../route-policy.js';

/** Describes the labels that a limited token may have deployed, and that it could not deploy today. */
export function uncheckedLabels(view: ClusterView, config: TraefikConfig): string[] {
  const reading = { readsTraefikLabels: true, traefik: traefikSetup(config) };
  const refusalOf = ({ spec }: Readonly<Service>, scope: RouteScope): string | undefined => {
    const table = routesIn(view, reading);
    const foreign = borrowedMiddlewares(spec.Labels).find((name) => {
      const { definers } = table.referencesTo('middleware', name);
      const isOutside = definers.length > 0 && !definers.some((each) => scope.hasService(each.id));
      return isOutside && !reading.traefik.middlewares.has(name);
    });
    if (foreign !== undefined) return `use the middleware ${foreign} of another stack`;
    const others = Object.entries(spec.Labels ?? {}).filter(([label]) => !/^traefik\./i.test(label));
    return refusalIn(view, reading, { spec, before: { ...spec, Labels: Object.fromEntries(others) } }, scope);
  };
  const labelled = [...view.services.all()].filter(({ spec }) => hasTraefikLabels(spec.Labels ?? {}));
  const found = new Map<string, string>();
  for (const { name, role, stacks } of tokenTable.rows(view).all()) {
    const access: Access = { role, stacks, audit: {} };
    const scope = role !== 'viewer' && new Ownership(view, access).routeScope();
    if (!scope) continue;
    // Match by name too, because a service that a token deployed in formats 2 to 5 may have no owner label.
    for (const service of labelled.filter(({ spec: { Name, Labels } }) =>
      inScope(access, { Name, Labels }),
    )) {
      const refusal = refusalOf(service, scope);
      if (refusal)
        found.set(
          service.id,
          `token ${name} can deploy service ${service.spec.Name}, whose Traefik labels ${refusal}`,
        );
    }
  }
  return [...found.values()];
}
