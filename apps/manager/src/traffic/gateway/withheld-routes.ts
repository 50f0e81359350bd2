/** Leaves the sites that a deployment withholds out of a service's routes. Pure. */
import { sitesOfRule } from '#libs/compose/changes';
import { reduce, type Route, type Rule } from '#libs/gateway';

export function withoutSites(routes: Route[], withheld: readonly string[]): Route[] {
  if (withheld.length === 0) return routes;
  return routes
    .map((route) => ({ ...route, rules: route.rules.flatMap((rule) => remainderOf(rule, withheld)) }))
    .filter(({ rules }) => rules.length > 0);
}

/** A Traefik rule can name several sites, of which the service may already serve some. */
function remainderOf(rule: Rule, withheld: readonly string[]): Rule[] {
  const sites = sitesOfRule(rule.text);
  const kept = sites.filter((site) => !withheld.includes(site));
  if (kept.length === sites.length) return [rule];
  if (kept.length === 0) return [];
  const match = reduce(rule.match, (matcher) => {
    if (matcher.kind === 'host')
      return kept.some((site) => `${site}/`.startsWith(`${matcher.name}/`)) ? undefined : false;
    if (matcher.kind !== 'path' && matcher.kind !== 'path-prefix') return undefined;
    return kept.some((site) => site.endsWith(matcher.path.replace(/\/$/, ''))) ? undefined : false;
  });
  return [typeof match === 'boolean' ? rule : { ...rule, match }];
}
