/**
 * Resolves route priorities at render time, so that a request costs one lookup however many routes there are.
 *
 * A site is a host name that some rule mentions, a wildcard, or `*` for all other hosts. For each site, scheme and path
 * that its rules mention, the map has the winning backend under the key HEX(site) + `p` or `s` + HEX(path). HAProxy
 * finds the longest key that is a prefix of the request's key. The request's path ends in `?`, so that exact paths are
 * prefixes too.
 *
 * A value of the form `@MARK/BACKEND` needs more work in the frontend. MARK identifies conditions that depend on the
 * request, such as its method. BACKEND wins if none of them holds. MARK is empty for a backend that only holds, splits
 * or redirects requests.
 */
import { memoized } from '#libs/model';
import type { Match, Route, Rule, Scheme } from '../contract.js';
import { byPriority, hostsOf, matchersOf, reduce, requires, wildcardOf } from '../rules/match.js';
import { backendName, notFoundBackend } from './names.js';
import { digest, hex } from './text.js';

export const anySite = '*';
export const schemeLetters = { http: 'p', https: 's' } as const satisfies Record<Scheme, string>;

/** Stands in for a backend in the map. The frontend answers these requests with a redirect. */
export const toHttps = 'to-https';
/** The redirect loses to every Traefik rule, because Traefik's priorities fit in 64 bits. */
const redirectPriority = -(2 ** 64);

export interface Choice {
  condition: Match;
  backend: string;
}

export interface RouteMap {
  routes: Map<string, string>;
  /**
   * Keyed by HEX(site). A site is `guarded` if a password or a similar guard protects only some of its paths or routes.
   */
  sites: Map<string, 'open' | 'guarded'>;
  /** By mark, in order of priority. */
  choices: Map<string, Choice[]>;
  /** Keyed by site name. The next map reuses the sites whose candidates are unchanged. */
  settled: Map<string, Site>;
}

interface Site {
  key: string;
  candidates: Candidate[];
  isGuarded: boolean;
  entries: [key: string, value: string][];
  choices: [mark: string, choices: Choice[]][];
}

interface Candidate extends Omit<Rule, 'text'> {
  route: Route;
  backend: string;
  hosts: string[];
  /** The paths that the rule mentions, as they appear in keys. */
  paths: string[];
  needsHost: boolean;
  needsPath: boolean;
}

const candidatesOf = memoized((route: Route): Candidate[] =>
  route.rules.map((rule) => ({
    match: rule.match,
    priority: rule.priority,
    route,
    backend: backendName(route),
    hosts: hostsOf(rule.match),
    paths: matchersOf(rule.match).flatMap((each) => ('path' in each ? keyPath(each) : [])),
    needsHost: requires(rule.match, ['host']),
    needsPath: requires(rule.match, ['path', 'path-prefix']),
  })),
);

function keyPath({ kind, path }: Extract<Match, { path: string }>): string {
  return kind === 'path' ? `${path}?` : path;
}

export function routeMapOf(routes: readonly Route[], previous?: RouteMap): RouteMap {
  const everywhere: Candidate[] = [];
  const bySite = new Map<string, Candidate[]>([[anySite, []]]);
  for (const candidate of routes.flatMap(candidatesOf)) {
    if (!candidate.needsHost) everywhere.push(candidate);
    for (const host of candidate.hosts) append(bySite, host, candidate);
  }
  const map: RouteMap = { routes: new Map(), sites: new Map(), choices: new Map(), settled: new Map() };
  for (const [name, own] of bySite) {
    const candidates = own.concat(bySite.get(wildcardOf(name)) ?? [], everywhere);
    const known = previous?.settled.get(name);
    const isSame =
      known?.candidates.length === candidates.length &&
      candidates.every((each, index) => each === known.candidates[index]);
    const site = isSame ? known : settleSite(name, candidates);
    map.settled.set(name, site);
    map.sites.set(site.key, site.isGuarded ? 'guarded' : 'open');
    for (const [key, value] of site.entries) map.routes.set(key, value);
    for (const [mark, choices] of site.choices) map.choices.set(mark, choices);
  }
  return map;
}

/** Computes the map entries of one site, for both schemes and each path. `candidates` may contain duplicates. */
function settleSite(name: string, candidates: Candidate[]): Site {
  const hasSeveral = new Set(candidates).size > 1;
  const isGuarded = candidates.some(({ route, needsPath }) => isGuard(route) && (needsPath || hasSeveral));
  const site: Site = { key: hex(name), candidates, isGuarded, entries: [], choices: [] };
  for (const scheme of ['http', 'https'] as const) {
    const serving = candidates.flatMap((each) => {
      if (each.route.schemes.includes(scheme)) return each;
      return scheme === 'http' ? { ...each, backend: toHttps, priority: redirectPriority } : [];
    });
    for (const [path, contenders] of contendersByPath(serving)) {
      const value = settle(contenders, { site: name, scheme, path }, site.choices);
      site.entries.push([site.key + schemeLetters[scheme] + hex(path), value]);
    }
  }
  return site;
}

function isGuard({ isClosed, middlewares }: Route): boolean {
  const guards = ['basic-auth', 'forward-auth', 'login', 'allow-list'];
  return isClosed === true || middlewares.some(({ kind }) => guards.includes(kind));
}

/** For each path of a site, the rules that may match it. A site with thousands of paths must not try every pair. */
function* contendersByPath(candidates: readonly Candidate[]): Iterable<[string, Candidate[]]> {
  const byPath = new Map<string, Candidate[]>([['/', []]]);
  for (const candidate of candidates) for (const path of candidate.paths) append(byPath, path, candidate);
  const lengths = [...new Set(Array.from(byPath.keys(), ({ length }) => length))];
  const everywhere = candidates.filter(({ needsPath }) => !needsPath);
  for (const path of byPath.keys()) {
    const above = lengths.flatMap((length) => byPath.get(path.slice(0, length)) ?? []);
    yield [path, [...new Set([...above, ...everywhere])].sort(byPriority)];
  }
}

function settle(
  contenders: readonly Candidate[],
  { site, scheme, path }: { site: string; scheme: Scheme; path: string },
  choices: Site['choices'],
): string {
  const open: Choice[] = [];
  const winner = contenders.find(({ match, backend }) => {
    const condition = reduce(match, (matcher) => {
      if (matcher.kind === 'host') return matcher.name === site || matcher.name === wildcardOf(site);
      return 'path' in matcher ? path.startsWith(keyPath(matcher)) : undefined;
    });
    if (typeof condition !== 'boolean') open.push({ condition, backend });
    return condition === true;
  });
  const backend = winner?.backend ?? notFoundBackend;
  if (open.length > 0) {
    const mark = digest(open);
    choices.push([mark, open]);
    return `@${mark}/${backend}`;
  }
  const { target, redirectsToHttps } = winner?.route ?? {};
  const needsFrontend = target?.holds || target?.splits || (redirectsToHttps && scheme === 'http');
  return needsFrontend ? `@/${backend}` : backend;
}

function append<T>(lists: Map<string, T[]>, key: string, value: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [value]);
  else list.push(value);
}
