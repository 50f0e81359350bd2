/** Finds requests that pass a guard now, but that would reach an unguarded route after a change. Pure. */
import type { Match, Route, Rule, Scheme } from '../contract.js';
import { byPriority } from './match.js';

/** A request that meets the conditions of one rule, and no others. */
interface Request {
  scheme: Scheme;
  /** Empty for a name that no rule spells out. */
  host: string;
  path: string;
  conditions: readonly string[];
}

/**
 * Returns a `HOST/PATH` whose requests pass a guard before, but not after. A new open route for a narrower path or
 * condition is meant to be open, and does not count.
 */
export function siteThatLosesGuard(
  before: readonly Route[],
  after: readonly Route[],
  isGuarded: (route: Route) => boolean,
): string | undefined {
  const [old, next] = [before, after].map((routes) =>
    routes.flatMap((route) => route.rules.map((rule) => ({ route, ...rule }))).sort(byPriority),
  );
  const isBare = ({ route }: { route: Route }): boolean =>
    !isGuarded(route) && Boolean(route.target ?? route.isClosed);
  if (!next!.some(isBare)) return undefined;
  const hosts = ['', ...new Set(next!.flatMap(({ match }) => hostsIn(partsOf(match))))];
  for (const { route, match } of old!.filter((each) => isGuarded(each.route)))
    for (const request of requestsFor(route, partsOf(match), hosts)) {
      const takers = takersOf(old!, request);
      if (!takers.some((each) => each.route === route)) continue;
      const wasOpen = new Set(takers.filter(isBare).map(({ text }) => text));
      if (takersOf(next!, request).some((each) => isBare(each) && !wasOpen.has(each.text)))
        return (request.host || '*') + request.path.replace(/\/$/, '');
    }
  return undefined;
}

const partsOf = (match: Match): Match[] =>
  match.kind === 'all' || match.kind === 'any' ? match.of.flatMap(partsOf) : [match];
const hostsIn = (parts: Match[]): string[] =>
  parts.flatMap((part) => (part.kind === 'host' ? part.name : []));

function* requestsFor({ schemes }: Route, parts: Match[], allHosts: string[]): Iterable<Request> {
  const hosts = hostsIn(parts);
  const paths = parts.flatMap((part) => ('path' in part ? part.path : []));
  const conditions = parts.map((part) => JSON.stringify(part));
  for (const scheme of schemes)
    for (const host of hosts.length > 0 ? hosts : allHosts)
      for (const path of paths.length > 0 ? paths : ['/']) yield { scheme, host, path, conditions };
}

/** The rules that may get the request: those that may match, up to the first that surely does. */
function takersOf<T extends Rule & { route: Route }>(rules: readonly T[], request: Request): T[] {
  const matching = rules.filter(
    ({ route, match }) => route.schemes.includes(request.scheme) && matches(match, request, true),
  );
  const sure = matching.findIndex(({ match }) => matches(match, request, false));
  return sure < 0 ? matching : matching.slice(0, sure + 1);
}

/**
 * Users' regular expressions are not run here, because one could stall the manager. They count as matching if `inDoubt`
 * is true.
 */
function matches(match: Match, request: Request, inDoubt: boolean): boolean {
  switch (match.kind) {
    case 'all':
      return match.of.every((each) => matches(each, request, inDoubt));
    case 'any':
      return match.of.some((each) => matches(each, request, inDoubt));
    case 'not':
      return !matches(match.of, request, !inDoubt);
    case 'host':
      return (
        match.name === request.host ||
        (match.name.startsWith('*') && match.name === request.host.replace(/^[^.]+/, '*'))
      );
    case 'path':
      return request.path === match.path;
    case 'path-prefix':
      return request.path.startsWith(match.path);
    default:
      return (
        request.conditions.includes(JSON.stringify(match)) ||
        (inDoubt && (match.kind === 'host-pattern' || match.kind === 'path-pattern'))
      );
  }
}
