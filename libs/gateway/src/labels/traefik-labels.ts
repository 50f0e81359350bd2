/**
 * Parses Traefik's labels for Swarm services. A mistake never rejects a spec. It disables the routers that it affects
 * and records the reason.
 */
import { invalidArgument } from '#libs/model';
import type { HealthCheck, StickyCookie } from '../contract.js';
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
import {
  longTimeoutMs,
  type Declaration,
  type DeclaredRoute,
  type Labels,
  type TargetOptions,
} from './declaration.js';
import { Options } from './options.js';
import { bindingsOf, routerPriority, type Binding } from './traefik-entry-points.js';
import { parseMiddleware, reference, requireNoUnreadGuard } from './traefik-middlewares.js';
import {
  defaultRuleOf,
  meetsConstraints,
  normalizedName,
  requireOpenTls,
  type TraefikSetup,
} from './traefik-setup.js';

/** Matches unsupported or misspelled router options that may restrict access. */
const routerGuards = /^(?:mid|entry|parentRefs|tls\.(?:option|client))|auth|allow|whitelist/i;
const version1Guards = /^(?:[^.]+\.)?frontend\.(?:auth|whitelist)/i;
const defaultTarget: TargetOptions = { protocol: 'http', timeoutMs: longTimeoutMs };

export function hasTraefikLabels(labels: Readonly<Record<string, string>>): boolean {
  return Object.keys(labels).some((label) => /^traefik\./i.test(label));
}

/** The middlewares that the labels use without defining them, whether or not their routers are served. */
export function borrowedMiddlewares(labels: Labels = {}): string[] {
  const http = Options.of(labels).below('traefik.http');
  const defined = http
    .below('middlewares')
    .groups()
    .map(([name]) => name);
  const lists = http.each(
    (name, value) => (/\.middlewares$/i.test(name) && attempt(() => listOf(reference)(value)).value) || [],
  );
  return [...new Set(lists.flat())].filter((name) => !defined.includes(name));
}

export function traefikDeclaration(serviceName: string, labels: Labels, setup: TraefikSetup): Declaration {
  const all = Options.of(labels).below('traefik');
  const declaration: Declaration = { routes: [], middlewares: new Map(), services: new Map(), warnings: [] };
  const { warnings } = declaration;
  const hasRouting = ['http', 'tcp', 'udp'].some((each) => !all.below(each).isEmpty);
  const isImplied = setup.isExposedByDefault && hasRouting;
  if (attempt(() => all.get('enable', flag) ?? isImplied).value !== true) {
    if (!/^false$/i.test(all.get('enable', String) ?? '') && hasRouting)
      warnings.push(
        'the Traefik labels are ignored because the service does not have the label traefik.enable=true',
      );
    return declaration;
  }
  const selection = attempt(() => meetsConstraints(setup, labels));
  if (selection.value === false) {
    declaration.routes.push(
      brokenRoute(
        `${normalizedName(serviceName)}@swarm`,
        `the service does not meet Traefik's constraints ${quoted(setup.constraints ?? '')}`,
      ),
    );
    return declaration;
  }
  // These labels are not needed, because the gateway reaches every task directly, on any network.
  all.ignore('docker', 'swarm', 'constraint-label', 'tags');
  const read = <T>(options: Options, parse: () => T): Parsed<T> => {
    const result = attempt(parse);
    // Parsing stopped at the mistake, so do not report the remaining labels as unknown.
    if (result.error !== undefined) options.ignore();
    return result;
  };
  for (const [name, options] of all.below('http.middlewares').groups())
    declaration.middlewares.set(
      name,
      read(options, () => parseMiddleware(options, setup.usersFiles)),
    );
  // Since Traefik 3.7, a Traefik service can have middlewares of its own, and one of them may be its password.
  const onServices = attempt(() => requireNoUnreadGuard(all.below('http.services'), /^[^.]+\.middlewares$/i));
  for (const [name, options] of all.below('http.services').groups())
    declaration.services.set(
      name,
      read(options, () => parseService(name, options, serviceName)),
    );
  const routerLabels = all.below('http.routers');
  // Skip labels that lack a router's name, such as `routers.service=web`. Read as a router named `service`, such a
  // label would expose the service without its password.
  const routers = routerLabels.groups().filter(([, options]) => options.groups().length > 0);
  const nameless = attempt(() => requireNoUnreadGuard(routerLabels.matching(/^[^.]+$/), routerGuards));
  const isForHttp = declaration.services.size > 0 || (all.below('tcp').isEmpty && all.below('udp').isEmpty);
  const context: RouterContext = {
    setup,
    defaultRule: () => defaultRuleOf(setup, serviceName, labels),
    services: [...declaration.services.keys()],
    warnings,
    guardError: selection.error ?? nameless.error ?? onServices.error,
  };
  if (routers.length === 0 && isForHttp && declaration.services.size <= 1) {
    routers.push([normalizedName(serviceName), Options.of({})]);
    context.guardError ??= attempt(() => requireNoUnreadGuard(all, version1Guards)).error;
  }
  for (const [name, options] of routers) {
    const { value, error } = read(options, () => parseRouter(name, options, context));
    if (value) declaration.routes.push(...value);
    else
      declaration.routes.push({
        ...brokenRoute(`${quoted(name).slice(1, -1)}@swarm`, error as string),
        middlewares: attempt(() => options.get('middlewares', listOf(reference))).value ?? [],
        ...unreadRuleOf(options, context),
      });
  }
  warnings.push(
    ...skipTcpAndUdp(all),
    ...all.unreadLabels().map((label) => `label ${label} is ignored: the gateway does not support it`),
  );
  return declaration;
}

/** Returns one warning for each router, in place of one for each label. */
function skipTcpAndUdp(all: Options): string[] {
  return ['TCP', 'UDP'].flatMap((protocol) => {
    const routers = all.below(`${protocol}.routers`).groups();
    if (routers.length > 0) all.ignore(protocol);
    return routers.map(
      ([name]) =>
        `${protocol} router ${quoted(name)} is not served, because the gateway handles only HTTP. Publish the service's port instead`,
    );
  });
}

function brokenRoute(name: string, error: string): DeclaredRoute {
  return { name, rules: [], schemes: [], certificateNames: [], middlewares: [], error };
}

interface RouterContext {
  setup: TraefikSetup;
  defaultRule(): string;
  /**
   * An error in a setting that may restrict access. All the service's routers then reject their requests instead of
   * letting them reach another route.
   */
  guardError: string | undefined;
  /** The Traefik services in the same labels. */
  services: readonly string[];
  warnings: string[];
}

function ruleOf(options: Options, { setup, defaultRule }: RouterContext) {
  const syntax = options.get('ruleSyntax', oneOf('v2', 'v3', 'default'));
  const isVersion2 = syntax ? syntax === 'v2' : setup.isVersion2;
  const parse = (text: string) => ({ text, match: parseRule(text, { isVersion2 }) });
  return options.get('rule', parse) ?? parse(defaultRule());
}

function unreadRuleOf(options: Options, context: RouterContext): Pick<DeclaredRoute, 'unreadRule'> {
  const service = options.get('service', String);
  if (service === 'api@internal' || attempt(() => ruleOf(options, context)).error === undefined) return {};
  const { value: middlewares, error } = attempt(() => {
    requireOpenTls(context.setup, options.get('tls.options', String));
    return options.get('middlewares', listOf(reference));
  });
  return {
    unreadRule: { mayBlock: error !== undefined || (service === 'noop@internal' && !middlewares?.length) },
  };
}

function parseRouter(name: string, options: Options, context: RouterContext): DeclaredRoute[] {
  const { setup } = context;
  if (!/^[\w-]{1,128}$/.test(name))
    throw invalidArgument('a router\'s name may contain only letters, digits, "-" and "_"');
  const { text, match } = ruleOf(options, context);
  // Collect further mistakes instead of throwing, so that the route keeps its rule. A route with a password can then be
  // closed instead of dropped.
  const mistakes: string[] = [];
  const lenient = <T>(read: () => T): T | undefined => {
    const { value, error } = attempt(read);
    if (error !== undefined) mistakes.push(error);
    return value;
  };
  const priority = lenient(() => options.get('priority', routerPriority)) || Buffer.byteLength(text);
  const tls = options.below('tls');
  const entryPoints = options.get('entryPoints', listOf(String));
  const hasTls = lenient(() => tls.isPresent()) ?? true;
  const bindings: Binding[] = setup.ignoresEntryPoints
    ? [{ schemes: ['http', 'https'] }]
    : bindingsOf({ entryPoints, hasTls, priority }, setup.entryPoints, context.warnings);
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
  const middlewares = options.get('middlewares', listOf(reference)) ?? [];
  const ownTlsOptions = tls.get('options', String);
  return bindings.map(({ prefix = '', tlsOptions, ...binding }) => {
    const isSecure = binding.schemes.includes('https') || binding.mayServeHttps;
    const { error: guardError = context.guardError } = attempt(() => {
      requireNoUnreadGuard(options, routerGuards);
      if (isSecure) requireOpenTls(setup, ownTlsOptions ?? tlsOptions);
    });
    return {
      name: `${prefix}${name}@swarm`,
      rules: [{ text: text.replace(/\s+/g, ' '), match, priority }],
      ...binding,
      ...(entryPoints && { entryPoints }),
      certificateNames: isSecure ? [...new Set([...hostsOf(match), ...more])] : [],
      middlewares,
      ...(service !== 'noop@internal' && { target: service ?? context.services[0] ?? defaultTarget }),
      ...(mistakes.length > 0 && { error: mistakes[0] }),
      ...(guardError !== undefined && { error: guardError, hasBrokenGuard: true }),
    };
  });
}

function parseService(name: string, service: Options, serviceName: string): TargetOptions {
  requireNoUnreadGuard(service, /^middlewares$/i);
  const options = service.below('loadBalancer');
  if (options.isEmpty)
    throw invalidArgument('only Traefik services of the type "loadbalancer" are supported');
  if (options.get('server.url', String))
    throw invalidArgument(
      'server.url is not supported: the gateway forwards requests only to the tasks of a service. Use server.port instead',
    );
  const port = options.get('server.port', portNumber);
  const protocol = options.get('server.scheme', oneOf('http', 'h2c', 'https')) ?? 'http';
  // Responses are never buffered.
  options.ignore('responseForwarding');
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
