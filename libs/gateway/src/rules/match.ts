/** Static analysis of a rule's condition, without a request. */
import type { Match, Route } from '../contract.js';

export type Matcher = Exclude<Match, { kind: 'all' | 'any' | 'not' }>;

export function matchersOf(match: Match): Matcher[] {
  if (match.kind === 'not') return matchersOf(match.of);
  return 'of' in match ? match.of.flatMap(matchersOf) : [match];
}

/** Host names and wildcards that the condition mentions. */
export function hostsOf(match: Match): string[] {
  return [...new Set(matchersOf(match).flatMap((each) => (each.kind === 'host' ? each.name : [])))];
}

/** `*.example.com` for `app.example.com`, and `*` for a name without dots. */
export function wildcardOf(host: string): string {
  return host.replace(/^[^.]+/, '*');
}

/**
 * Simplifies a condition, given the values of some of its matchers. `decide` returns undefined for the other matchers.
 */
export function reduce(match: Match, decide: (matcher: Matcher) => boolean | undefined): Match | boolean {
  if (match.kind === 'not') {
    const inner = reduce(match.of, decide);
    return typeof inner === 'boolean' ? !inner : { kind: 'not', of: inner };
  }
  if (!('of' in match)) return decide(match) ?? match;
  const decisive = match.kind === 'any';
  const open: Match[] = [];
  for (const each of match.of) {
    const reduced = reduce(each, decide);
    if (reduced === decisive) return decisive;
    if (typeof reduced !== 'boolean') open.push(reduced);
  }
  return open.length > 1 ? { kind: match.kind, of: open } : (open[0] ?? !decisive);
}

/** Whether every request that matches satisfies at least one matcher of these kinds. */
export function requires(match: Match, kinds: readonly Matcher['kind'][]): boolean {
  return reduce(match, ({ kind }) => (kinds.includes(kind) ? false : undefined)) === false;
}

type Ranked = { priority: number; route: Pick<Route, 'name'> };

/** Equal priorities go to the later name, as in Traefik's sorting, so that every gateway picks the same route. */
export function byPriority(a: Ranked, b: Ranked): number {
  return b.priority - a.priority || (a.route.name < b.route.name ? 1 : -1);
}
