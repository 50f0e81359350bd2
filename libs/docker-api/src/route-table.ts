/**
 * Finds the route for a path. Literal segments take precedence over parameters, and plain parameters over those that
 * can contain slashes.
 */
import { EnxameError } from '#libs/model';
import type { Route } from './contract.js';

type Routed = Pick<Route, 'method' | 'path'>;

export interface RouteTable<R extends Routed = Route> {
  find(method: string, path: string): { route: R; params: Record<string, string> } | undefined;
}

interface CompiledRoute<R extends Routed = Routed> {
  route: R;
  pattern: RegExp;
  names: string[];
  /** One digit per segment: 0 literal, 1 parameter, 2 parameter with slashes. */
  rank: string;
}

export function createRouteTable<R extends Routed>(routes: readonly R[]): RouteTable<R> {
  const compiled = routes.map(compile).sort(bySpecificity);
  const byMethod = new Map<string, CompiledRoute<R>[]>();
  for (const entry of compiled) {
    const list = byMethod.get(entry.route.method) ?? [];
    if (list.some((other) => other.route.path === entry.route.path)) {
      throw new Error(
        `internal error: an API route is declared twice: ${entry.route.method} ${entry.route.path}`,
      );
    }
    list.push(entry);
    byMethod.set(entry.route.method, list);
  }
  function find(method: string, path: string): { route: R; params: Record<string, string> } | undefined {
    for (const entry of byMethod.get(method) ?? []) {
      const match = entry.pattern.exec(path);
      if (match !== null) return { route: entry.route, params: paramsOf(entry, match) };
    }
    // HEAD falls back to the GET route. The server omits the body.
    return method === 'HEAD' ? find('GET', path) : undefined;
  }
  return { find };
}

function compile<R extends Routed>(route: R): CompiledRoute<R> {
  const names: string[] = [];
  let rank = '';
  const parts = route.path
    .split('/')
    .slice(1)
    .map((segment) => {
      if (!segment.startsWith(':')) {
        rank += '0';
        return segment.replace(/[.*+?^${}()|[\]\\]/g, String.raw`\$&`);
      }
      const manySegments = segment.endsWith('+');
      names.push(manySegments ? segment.slice(1, -1) : segment.slice(1));
      rank += manySegments ? '2' : '1';
      return manySegments ? '(.+)' : '([^/]+)';
    });
  return { route, names, rank, pattern: new RegExp(`^/${parts.join('/')}$`) };
}

/** Compares ranks segment by segment. If one rank is a prefix of the other, the longer path comes first. */
function bySpecificity(a: CompiledRoute, b: CompiledRoute): number {
  const length = Math.min(a.rank.length, b.rank.length);
  for (let i = 0; i < length; i++) {
    const difference = Number(a.rank[i]) - Number(b.rank[i]);
    if (difference !== 0) return difference;
  }
  return b.rank.length - a.rank.length;
}

function paramsOf(entry: CompiledRoute, match: RegExpExecArray): Record<string, string> {
  const params: Record<string, string> = {};
  for (const [index, name] of entry.names.entries()) {
    const raw = match[index + 1] ?? '';
    try {
      params[name] = decodeURIComponent(raw);
    } catch (error) {
      throw new EnxameError('invalid-argument', `invalid URL escape in path parameter ${name}`, {
        cause: error,
      });
    }
  }
  return params;
}
