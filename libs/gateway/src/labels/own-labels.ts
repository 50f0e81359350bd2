/** `enxame.http` and the labels below it. */
import { hasSiteGuard, serviceLabels, settingsOf, type HttpSite, type Labelled } from '#libs/model';
import type { Match, Route, Rule } from '../contract.js';
import { compileReplacement } from '../rules/pattern.js';
import { longTimeoutMs, type DeclaredRoute, type Step, type TargetOptions } from './declaration.js';
import { compressedTypes } from './traefik-middlewares.js';

export const anyHost = '*';
/** Below Traefik's priorities, which have 64 bits, and below the redirects to HTTPS in `route-map.ts`. */
const defaultRoutePriority = -(2 ** 65);

const hsts: Step = {
  kind: 'headers',
  request: [],
  response: [],
  httpsResponse: [['strict-transport-security', 'max-age=31536000']],
};

/** One route for each port, and one for the names that redirect. */
export function ownRoutes(serviceName: string, spec: Labelled): DeclaredRoute[] {
  const labels = serviceLabels.http;
  if (!labels.sites.isSetOn(spec)) return [];
  const { sites = [], port, redirects, redirectFrom, hasHsts, error } = settingsOf(spec).http;
  const routeFor = (served: readonly HttpSite[], suffix = ''): DeclaredRoute => ({
    name: `${serviceName}@enxame${suffix}`,
    rules: served.map(ruleOf),
    schemes: ['http', 'https'],
    certificateNames: [...new Set(served.map(({ host }) => host))].filter((host) => host !== anyHost),
    middlewares: [],
  });
  // A stored label may be invalid. If the site has a guard, keep its rules, so that the route is closed instead of
  // dropped.
  if (error !== undefined) {
    return [
      hasSiteGuard(spec) ? { ...routeFor(sites), error, hasBrokenGuard: true } : { ...routeFor([]), error },
    ];
  }
  const portOf = (site: HttpSite) => site.port ?? port;
  const routes = [...new Set(sites.map(portOf))].map(
    (each, index): DeclaredRoute => ({
      ...routeFor(
        sites.filter((site) => portOf(site) === each),
        index > 0 ? `-${each ?? 'exposed'}` : '',
      ),
      ...(redirects && { redirectsToHttps: true }),
      steps: stepsOf(spec),
      target: targetOf(spec, each, serviceName),
    }),
  );
  const to = redirectTargetOf(sites);
  const from = [...new Set(redirectFrom)].filter((name) => !sites.some(({ host }) => host === name));
  if (to === undefined || from.length === 0) return routes;
  const replacement = compileReplacement(
    '^(\\w+)://[^/]*(.*)',
    `${redirects ? 'https' : '$1'}://${to}$2`,
    String,
  );
  const steps: Step[] = [
    ...(hasHsts ? [hsts] : []),
    { kind: 'redirect-pattern', replacement, isPermanent: true },
  ];
  const redirected = from.map((host) => ({ host, path: '' }));
  return [...routes, { ...routeFor(redirected, '-redirect'), steps }];
}

export function redirectTargetOf(sites: readonly HttpSite[]): string | undefined {
  return sites.find(({ host }) => !host.startsWith('*'))?.host;
}

export function isOwnRoute({ name }: Pick<Route, 'name'>): boolean {
  return /@enxame(?:-\w+)?$/.test(name);
}

/** The allow list comes before the password, so that strangers cannot try passwords. */
function stepsOf(spec: Labelled): Step[] {
  const { hasHsts, allow, auth, login, compresses } = settingsOf(spec).http;
  const steps: Step[] = hasHsts ? [hsts] : [];
  if (allow)
    steps.push({ kind: 'allow-list', ranges: [...allow], status: 403, depth: 1, admitsDirect: true });
  if (auth) steps.push({ kind: 'secret-auth', secret: auth });
  if (login) steps.push({ kind: 'login', allowed: [...login] });
  if (compresses) steps.push({ kind: 'compress', types: compressedTypes });
  return steps;
}

function targetOf(spec: Labelled, port: number | undefined, serviceName: string): TargetOptions {
  const { http } = settingsOf(spec);
  const usualTimeoutMs = http.protocol === 'h2c' ? longTimeoutMs : undefined;
  const timeoutMs = serviceLabels.http.timeoutMs.isSetOn(spec) ? http.timeoutMs : usualTimeoutMs;
  return {
    protocol: http.protocol,
    ...(port && { port }),
    ...(timeoutMs && { timeoutMs }),
    ...(http.isSticky && {
      sticky: { name: `enxame_task_${serviceName}`, attributes: ['HttpOnly', 'SameSite=Lax'] },
    }),
  };
}

function ruleOf({ host, path }: HttpSite): Rule {
  if (host === anyHost) return { text: host, match: { kind: 'all', of: [] }, priority: defaultRoutePriority };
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

/** Returns the priority that the same rule has in Traefik, except that a wildcard loses to every exact name. */
function priorityOf(host: string, path: string): number {
  if (host.startsWith('*')) return 1 + (path.length + 1) / 2_048;
  return `Host(\`${host}\`)${path && ` && PathPrefix(\`${path}\`)`}`.length;
}
