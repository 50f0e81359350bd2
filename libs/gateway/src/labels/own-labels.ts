/** `enxame.http` and the labels below it. */
import { invalidArgument, invalidLabel, type LabelGroup } from '#libs/model';
import type { Match, Route, Rule, Scheme } from '../contract.js';
import { attempt, duration, flag, hostName, oneOf, portNumber, quoted, routePath } from '../rules/values.js';
import { longTimeoutMs, type DeclaredRoute, type TargetOptions } from './declaration.js';

export const httpLabel = 'enxame.http';
export const portLabel = 'enxame.http.port';
const protocolLabel = 'enxame.http.protocol';
const redirectLabel = 'enxame.http.redirect';
const stickyLabel = 'enxame.http.sticky';
const timeoutLabel = 'enxame.http.timeout';

type Labels = Readonly<Record<string, string>>;

export const gatewayLabels: LabelGroup = {
  title: 'HTTPS gateway',
  page: 'gateway.md',
  feature: 'gateway',
  labels: [
    {
      name: httpLabel,
      summary:
        'Comma-separated host names. The gateway sends requests for these names to the service. Each name may start with `*.` and may be followed by a path.',
      example: 'example.com,*.example.com,example.org/api',
    },
    {
      name: portLabel,
      summary: 'The port that the tasks listen on. Required unless the image exposes exactly one TCP port.',
      example: '8080',
    },
    {
      name: protocolLabel,
      summary: 'The protocol that the tasks use: `http`, `h2c` (HTTP/2 without TLS, as for gRPC) or `https`.',
      example: 'h2c',
      default: 'http',
    },
    {
      name: redirectLabel,
      summary: 'Redirect plain HTTP to HTTPS once the gateway has a certificate for the host name.',
      example: 'false',
      default: 'true',
    },
    {
      name: stickyLabel,
      summary: "Use a cookie to send each client's requests to the same task.",
      example: 'true',
      default: 'false',
    },
    {
      name: timeoutLabel,
      summary:
        'How long the gateway waits for a task to start responding. If the protocol is `h2c`, the default is `1h`.',
      example: '5m',
      default: '60s',
    },
  ],
  check: ({ Name, Labels = {} }) => void ownRoute(Name, Labels),
};

/** Undefined without `enxame.http`. Throws `invalidLabel`. */
export function ownRoute(serviceName: string, labels: Labels): DeclaredRoute | undefined {
  const read = <T>(name: string, parse: (text: string) => T): T | undefined => {
    const text = labels[name];
    if (text === undefined) return undefined;
    const { value, error } = attempt(() => parse(text.trim()));
    if (error !== undefined) throw invalidLabel(name, text, error);
    return value;
  };
  const entries = read(httpLabel, parseEntries);
  const port = read(portLabel, portNumber);
  const protocol = read(protocolLabel, oneOf('http', 'h2c', 'https')) ?? 'http';
  const timeoutMs = read(timeoutLabel, duration) ?? (protocol === 'h2c' ? longTimeoutMs : undefined);
  const isSticky = read(stickyLabel, flag);
  const redirects = read(redirectLabel, flag) ?? true;
  if (entries === undefined) return undefined;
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
    rules: [...new Map(entries.map(({ rule }) => [rule.text, rule])).values()],
    schemes: ['http', 'https'] satisfies Scheme[],
    certificateNames: [...new Set(entries.map(({ host }) => host))],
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

function parseEntries(text: string): { host: string; rule: Rule }[] {
  const entries = text.split(/[\s,]+/).filter(Boolean);
  if (entries.length === 0) throw invalidArgument('expected a host name, such as app.example.com');
  return entries.map((entry) => {
    if (/^(?:true|false)$/i.test(entry))
      throw invalidArgument('expected host names, such as app.example.com');
    const [, name = '', written = ''] = /^(?:https?:\/\/)?([^/]*)(.*)$/is.exec(entry) ?? [];
    const host = hostName(name);
    const path = written && pathOf(written);
    return {
      host,
      rule: { text: host + path, match: matchOf(host, path), priority: priorityOf(host, path) },
    };
  });
}

/** Without the `/` or `/*` that people put at the end. */
function pathOf(written: string): string {
  const segments = routePath(written).replace(/\/\*$/, '').split('/').filter(Boolean);
  if (segments.some((segment) => /^\.\.?$|[*%#]/.test(segment)))
    throw invalidArgument(
      `path ${quoted(written)} must be a plain prefix such as /api, without "*", "%", "#" or ".."`,
    );
  return segments.map((segment) => `/${segment}`).join('');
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
