/** Traefik's labels for Swarm services. Nothing here refuses a spec: a mistake disables one router, with the reason. */
import { invalidArgument } from '#libs/model';
import type { HealthCheck, Scheme, StickyCookie } from '../contract.js';
import { digest } from '../haproxy/text.js';
import { hostsOf } from '../rules/match.js';
import { parseRule } from '../rules/rule-parser.js';
import {
  attempt,
  duration,
  flag,
  hostName,
  integer,
  listOf,
  oneOf,
  percentEncoded,
  plainText,
  portNumber,
  quoted,
  simpleName,
  type Parsed,
} from '../rules/values.js';
import { longTimeoutMs, type Declaration, type DeclaredRoute, type TargetOptions } from './declaration.js';
import { Options } from './options.js';
import { parseMiddleware, reference } from './traefik-middlewares.js';

/** Entry points are defined in Traefik's own configuration, so only the customary names can be understood. */
const entryPoints: Record<Scheme, RegExp> = {
  http: /^(?:web|http|web-?insecure|insecure|web-http)$/i,
  https: /^(?:web-?secured?|https|secure|web-https)$/i,
};
const defaultTarget: TargetOptions = { protocol: 'http', timeoutMs: longTimeoutMs };

export function hasTraefikLabels(labels: Readonly<Record<string, string>>): boolean {
  return Object.keys(labels).some((label) => /^traefik\./i.test(label));
}

export function traefikDeclaration(
  serviceName: string,
  labels: Readonly<Record<string, string>>,
): Declaration {
  const all = Options.of(labels).below('traefik');
  const declaration: Declaration = { routes: [], middlewares: new Map(), services: new Map(), warnings: [] };
  const { warnings } = declaration;
  if (attempt(() => all.isOn('enable')).value !== true) {
    if (!/^false$/i.test(all.get('enable', String) ?? '') && !all.below('http').isEmpty)
      warnings.push(
        'the Traefik labels are ignored because the service does not have the label traefik.enable=true',
      );
    return declaration;
  }
  // The gateway reaches every task directly, on any network.
  all.ignore('docker', 'swarm', 'constraint-label', 'tags');
  const read = <T>(options: Options, parse: () => T): Parsed<T> => {
    const result = attempt(parse);
    // Reading stopped at the mistake, which does not make the other labels unknown.
    if (result.error !== undefined) options.ignore();
    return result;
  };
  for (const [name, options] of all.below('http.middlewares').groups())
    declaration.middlewares.set(
      name,
      read(options, () => parseMiddleware(options)),
    );
  for (const [name, options] of all.below('http.services').groups())
    declaration.services.set(
      name,
      read(options, () => parseService(name, options, serviceName)),
    );
  const defaultName = serviceName.replace(/[^a-z0-9]+/gi, '-');
  const routers = all.below('http.routers').groups();
  const isForHttp = declaration.services.size > 0 || (all.below('tcp').isEmpty && all.below('udp').isEmpty);
  if (routers.length === 0 && isForHttp && declaration.services.size <= 1)
    routers.push([defaultName, Options.of({})]);
  for (const [name, options] of routers) {
    const context = { defaultName, services: [...declaration.services.keys()], warnings };
    const { value, error } = read(options, () => parseRouter(name, options, context));
    declaration.routes.push(value ?? brokenRoute(`${quoted(name).slice(1, -1)}@swarm`, error as string));
  }
  warnings.push(
    ...all.unreadLabels().map((label) => `label ${label} is ignored: the gateway does not support it`),
  );
  return declaration;
}

export function brokenRoute(name: string, error: string): DeclaredRoute {
  return { name, rules: [], schemes: [], certificateNames: [], middlewares: [], error };
}

interface RouterContext {
  defaultName: string;
  /** The Traefik services in the same labels. */
  services: readonly string[];
  warnings: string[];
}

function parseRouter(name: string, options: Options, context: RouterContext): DeclaredRoute {
  if (!/^[\w-]{1,128}$/.test(name))
    throw invalidArgument('a router\'s name may contain only letters, digits, "-" and "_"');
  const isVersion2 = options.get('ruleSyntax', oneOf('v2', 'v3', 'default')) === 'v2';
  const parse = (text: string) => ({ text, match: parseRule(text, { isVersion2 }) });
  const { text, match } = options.get('rule', parse) ?? parse(`Host(\`${context.defaultName}\`)`);
  // From here on, a mistake leaves the rule in place, so that a route with a password can be closed instead of dropped.
  const mistakes: string[] = [];
  const lenient = <T>(read: () => T): T | undefined => {
    const { value, error } = attempt(read);
    if (error !== undefined) mistakes.push(error);
    return value;
  };
  const priority =
    lenient(() => options.get('priority', integer(-(2 ** 63), 2 ** 63))) || Buffer.byteLength(text);
  const tls = options.below('tls');
  const schemes = schemesOf(
    options.get('entryPoints', listOf(String)),
    lenient(() => tls.isPresent()) ?? true,
    context.warnings,
  );
  const domains = tls.groups().filter(([group]) => /^domains\[\d+\]$/i.test(group));
  const more = domains.flatMap(([, domain]) =>
    ['main', 'sans'].flatMap((key) => lenient(() => domain.get(key, listOf(hostName))) ?? []),
  );
  tls.ignore('certResolver');
  options.ignore('observability');
  const service = options.get('service', reference);
  if (service === undefined && context.services.length > 1)
    mistakes.push(
      `the labels define several Traefik services; choose one with the label traefik.http.routers.${name}.service`,
    );
  return {
    name: `${name}@swarm`,
    rules: [{ text: text.replace(/\s+/g, ' '), match, priority }],
    schemes,
    certificateNames: schemes.includes('https') ? [...new Set([...hostsOf(match), ...more])] : [],
    middlewares: options.get('middlewares', listOf(reference)) ?? [],
    ...(service !== 'noop@internal' && { target: service ?? context.services[0] ?? defaultTarget }),
    ...(mistakes.length > 0 && { error: mistakes[0] }),
  };
}

/** A router with `tls` answers only HTTPS. An entry point such as `websecure` is taken to have TLS by itself. */
function schemesOf(names: string[] | undefined, hasTls: boolean, warnings: string[]): Scheme[] {
  if (names === undefined) return [hasTls ? 'https' : 'http'];
  const schemes = (['http', 'https'] as const).filter(
    (scheme) => names.some((name) => entryPoints[scheme].test(name)) && (scheme === 'https' || !hasTls),
  );
  const unknown = names
    .filter((name) => !entryPoints.http.test(name) && !entryPoints.https.test(name))
    .map(quoted);
  const known = 'the gateway has the entry points "web" (port 80) and "websecure" (port 443)';
  if (schemes.length === 0)
    throw invalidArgument(
      unknown.length > 0
        ? `unknown entry point ${unknown[0]}: ${known}`
        : 'a router with TLS needs the entry point "websecure"',
    );
  warnings.push(...unknown.map((name) => `entry point ${name} is ignored: ${known}`));
  return schemes;
}

function parseService(name: string, service: Options, serviceName: string): TargetOptions {
  const options = service.below('loadBalancer');
  if (options.isEmpty)
    throw invalidArgument('only Traefik services of the type "loadbalancer" are supported');
  if (options.get('server.url', String))
    throw invalidArgument(
      'server.url is not supported: the gateway forwards requests only to the tasks of a service. Use server.port instead',
    );
  const port = options.get('server.port', portNumber);
  const protocol = options.get('server.scheme', oneOf('http', 'h2c', 'https')) ?? 'http';
  // Answers are never buffered, and tasks' certificates are never verified.
  options.ignore('responseForwarding', 'serversTransport');
  const sticky = options.below('sticky');
  const check = options.below('healthCheck');
  return {
    ...defaultTarget,
    protocol,
    ...(port && { port }),
    ...(options.get('passHostHeader', flag) === false && { host: serviceName }),
    ...(sticky.isPresent() &&
      sticky.get('cookie', String) !== 'false' && { sticky: parseCookie(name, sticky.below('cookie')) }),
    ...(check.get('path', String) && { healthCheck: parseHealthCheck(check) }),
  };
}

function parseCookie(service: string, options: Options): StickyCookie {
  const sameSite = options.get('sameSite', oneOf('None', 'Lax', 'Strict'));
  const maxAge = options.get('maxAge', integer(-(2 ** 31), 2 ** 31));
  const domain = options.get('domain', (text) => hostName(text.replace(/^\./, '')));
  const attributes = [
    options.isOn('httpOnly') && 'HttpOnly',
    options.isOn('secure') && 'Secure',
    sameSite && `SameSite=${sameSite}`,
    maxAge && `Max-Age=${Math.max(0, maxAge)}`,
    domain && `Domain=${domain}`,
  ];
  return {
    name: options.get('name', simpleName) ?? `_${digest(service).slice(0, 5)}`,
    attributes: attributes.filter((each) => typeof each === 'string'),
  };
}

function parseHealthCheck(options: Options): HealthCheck {
  const host = options.get('hostname', plainText);
  const port = options.get('port', portNumber);
  const status = options.get('status', integer(200, 599));
  return {
    path: options.require('path', (path) => percentEncoded(path.startsWith('/') ? path : `/${path}`)),
    method: options.get('method', oneOf('GET', 'HEAD', 'POST', 'OPTIONS')) ?? 'GET',
    ...(host && { host }),
    ...(port && { port }),
    ...(status && { status }),
    intervalMs: Math.max(100, options.get('interval', duration) ?? 30_000),
    timeoutMs: options.get('timeout', duration) ?? 5_000,
  };
}
