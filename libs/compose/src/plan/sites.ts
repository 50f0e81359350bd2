/** Compares the sites of services. A site is a host name or a wildcard, with an optional path. Pure. */
import { memoized, settingsOf, type ServiceSpec } from '#libs/model';

/** A spec is undefined if the service does not exist at that time. */
export interface SpecChange {
  before?: ServiceSpec;
  after?: ServiceSpec;
  /** The sites of `before` that have had no effect yet. */
  unserved?: readonly string[];
}

/** Names the hosts and path prefixes of a Traefik rule as `enxame.http` does. Any other rule counts as one site. */
export function sitesOfRule(rule: string): string[] {
  const parts = rule
    .replace(/\s/g, '')
    .split('||')
    .map((part) => /^\(?Host\(([^()]+)\)(?:&&Path(?:Prefix)?\([`"]([^`"]*?)\/?[`"]\))?\)?$/.exec(part));
  if (!parts.every((part) => part !== null)) return [rule.trim()];
  return parts.flatMap(([, hosts = '', path = '']) =>
    hosts.split(',').map((host) => host.slice(1, -1).toLowerCase() + path),
  );
}

/** The texts of the service's rules, as the gateway names them. */
function rulesOf(spec: ServiceSpec | undefined): string[] {
  if (spec === undefined) return [];
  const { sites = [], redirectFrom = [] } = settingsOf(spec).http;
  const labels = spec.Labels?.['traefik.enable'] === 'false' ? {} : (spec.Labels ?? {});
  return [
    ...sites.map(({ host, path }) => host + path),
    ...redirectFrom,
    ...Object.entries(labels).flatMap(([name, rule]) =>
      /^traefik\.http\.routers\..+\.rule$/.test(name) ? rule : [],
    ),
  ];
}

const sitesOfSpec = memoized((spec: ServiceSpec) => rulesOf(spec).flatMap(sitesOfRule));
export const sitesOf = (spec: ServiceSpec | undefined): readonly string[] => (spec ? sitesOfSpec(spec) : []);

const hostOf = (site: string): string => /Host\([`"]([^`"]+)/.exec(site)?.[1]?.toLowerCase() ?? site;

function covers(wider: string, site: string): boolean {
  if (wider === site || wider === '*') return true;
  // A rule with other conditions, such as a header, is a part of its host.
  const compared = wider.startsWith('*.') ? hostOf(site).replace(/^[^./]+/, '*') : hostOf(site);
  return `${compared}/`.startsWith(`${wider}/`);
}

/** How closely the service's best route fits the site, or -1 if it has none. The gateway prefers the closest. */
function fitOf(sites: readonly string[], site: string): number {
  const rank = (each: string): number => each.length + (each.startsWith('*') ? 0 : 2_048);
  return Math.max(-1, ...sites.filter((each) => covers(each, site)).map(rank));
}

export const fitsBetter = (one: ServiceSpec, other: ServiceSpec, site: string): boolean =>
  fitOf(sitesOf(one), site) > fitOf(sitesOf(other), site);

export const hasSiteThatLacks = (one: ServiceSpec | undefined, other: ServiceSpec | undefined): boolean =>
  sitesOf(one).some((site) => !sitesOf(other).includes(site));

/** True if one service gives up a route whose requests, or some of them, then go to the other. */
export function takesSite(taker: SpecChange, giver: SpecChange): boolean {
  const [kept, taken] = [sitesOf(giver.after), sitesOf(taker.after)];
  return sitesOf(giver.before).some(
    (site) =>
      !kept.includes(site) &&
      (fitOf(taken, site) > fitOf(kept, site) ||
        taken.some((each) => covers(site, each) && ![...sitesOf(taker.before), ...kept].includes(each))),
  );
}

/** True if `site` stands in for `old`. It is not withheld, or a service that only moves its route would have none. */
function replaces(site: string, old: string): boolean {
  const [[host, path], [oldHost, oldPath]] = [hostOf(site).split(/\/(.*)/), hostOf(old).split(/\/(.*)/)];
  return covers(site, old) || host === oldHost || path === oldPath;
}

/**
 * The new sites of a service whose requests go to `other` so far, and that would win them as soon as they are written.
 * An equal rule does not, because the gateway leaves it with its first owner.
 */
export function overlappingSites(
  { before, after, unserved = [] }: SpecChange,
  other: ServiceSpec | undefined,
): string[] {
  if (other?.Name === after?.Name) return [];
  const own = sitesOf(before).filter((site) => !unserved.includes(site));
  const dropped = own.filter((site) => !sitesOf(after).includes(site));
  const won = sitesOf(after).filter(
    (site) => fitOf(sitesOf(other), site) > fitOf(own, site) && !dropped.some((old) => replaces(site, old)),
  );
  if (won.length === 0) return [];
  const distinct = rulesOf(after).filter((rule) => !rulesOf(other).includes(rule));
  return distinct.flatMap(sitesOfRule).filter((site) => won.includes(site));
}

/** True if requests move from one service to the other, whether or not the first keeps its route. */
export const takesRequestsFrom = (taker: SpecChange, giver: SpecChange): boolean =>
  takesSite(taker, giver) || overlappingSites(taker, giver.before).length > 0;

/** As `takesRequestsFrom`, but also for a route that only moves. */
export const gainsRequests = (taker: SpecChange, giver: SpecChange): boolean =>
  takesSite(taker, giver) ||
  overlappingSites({ after: taker.after }, giver.before).some(
    (site) => !sitesOf(taker.before).includes(site),
  );

/** True if the service gives up a site for a wider one. */
export const widensRoute = (before: ServiceSpec, after: ServiceSpec): boolean =>
  sitesOf(before).some((site) => !sitesOf(after).includes(site) && fitOf(sitesOf(after), site) >= 0);
