/** `enxame.http` and the labels below it. */
import { invalidArgument, serviceLabels, settingsOf, type HttpSite, type Labelled } from '#libs/model';
import type { Match, Route, Rule, Scheme } from '../contract.js';
import { longTimeoutMs, type DeclaredRoute, type TargetOptions } from './declaration.js';

/** Undefined without `enxame.http`. Throws if one of the labels is invalid. */
export function ownRoute(serviceName: string, labels: Labelled['Labels']): DeclaredRoute | undefined {
  const spec = { Labels: labels };
  const { http } = settingsOf(spec);
  if (http.error !== undefined) throw invalidArgument(http.error);
  const { sites, port, protocol, isSticky, redirects } = http;
  if (sites === undefined) return undefined;
  const usualTimeoutMs = protocol === 'h2c' ? longTimeoutMs : undefined;
  const timeoutMs = serviceLabels.http.timeoutMs.isSetOn(spec) ? http.timeoutMs : usualTimeoutMs;
  const target: TargetOptions = {
    protocol,
    ...(port && { port }),
    ...(timeoutMs && { timeoutMs }),
    ...(isSticky && {
      sticky: { name: `enxame_task_${serviceName}`, attributes: ['HttpOnly', 'SameSite=Lax'] },
    }),
  };
  return {
    name: ownRouteName(serviceName),
    rules: [...new Map(sites.map(ruleOf).map((rule) => [rule.text, rule])).values()],
    schemes: ['http', 'https'] satisfies Scheme[],
    certificateNames: [...new Set(sites.map(({ host }) => host))],
    ...(redirects && { redirectsToHttps: true }),
    middlewares: [],
    target,
  };
}

export function ownRouteName(serviceName: string): string {
  return `${serviceName}@enxame`;
}

export function isOwnRoute({ name }: Pick<Route, 'name'>): boolean {
  return name.endsWith('@enxame');
}

function ruleOf({ host, path }: HttpSite): Rule {
  return { text: host + path, match: matchOf(host, path), priority: priorityOf(host, path) };
}

/** Unlike Traefik's `PathPrefix`, a path matches whole segments: `/api` does not take `/apiary`. */
function matchOf(name: string, path: string): Match {
  if (path === '') return { kind: 'host', name };
  const below: Match[] = [
    { kind: 'path', path },
    { kind: 'path-prefix', path: `${path}/` },
  ];
  return {
    kind: 'all',
    of: [
      { kind: 'host', name },
      { kind: 'any', of: below },
    ],
  };
}

/** That of the same rule in Traefik's language, except that a wildcard loses to every exact name. */
function priorityOf(host: string, path: string): number {
  if (host.startsWith('*')) return 1 + (path.length + 1) / 2_048;
  return `Host(\`${host}\`)${path && ` && PathPrefix(\`${path}\`)`}`.length;
}
