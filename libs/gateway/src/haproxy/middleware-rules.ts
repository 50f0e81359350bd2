/** The backend rules of each middleware. Where several behaviours would be reasonable, they follow Traefik. */
import {
  type BasicAuth,
  type ClientSource,
  type ForwardAuth,
  type HeaderChanges,
  type Middleware,
  type Route,
} from '../contract.js';
import { answer, digest, formatWord, literalPattern, redirectRules, regsub, section, word } from './text.js';
import { siteCookie, siteCookieHeader } from '../login.js';

type Of<Kind> = Extract<Middleware, { kind: Kind }>;

interface Rules {
  request: string[];
  /** Applied to every response to a request that reached the middleware, including the gateway's own responses. */
  response?: [action: string, condition?: string][];
}

/** `tables` are sections that the lines refer to. */
export function middlewareRules(
  middlewares: readonly Middleware[],
  backend: string,
): { lines: string[]; tables: string } {
  const lines: string[] = [];
  const responses: string[][] = [];
  const tables: string[] = [];
  for (const [index, middleware] of middlewares.entries()) {
    const id = `step${index}`;
    if (middleware.kind === 'rate-limit') {
      const table = `limit.${digest([backend, index])}`;
      const expiryMs = Math.ceil(middleware.intervalMs * (middleware.burst + 1)) + 1_000;
      tables.push(
        section(`backend ${table}`, [
          `stick-table type binary len 20 size 100k expire ${expiryMs} store gpt0`,
        ]),
      );
      // Counters start at 1, because counter 0 tracks basic auth logins.
      lines.push(...rateLimit(middleware, table, tables.length));
      continue;
    }
    const { request, response = [] } = rulesOf(middleware, id);
    if (response.length > 0) lines.push(`http-request set-var(txn.${id}) bool(1)`);
    lines.push(...request);
    responses.unshift(
      response.map(
        ([action, when = '']) => `http-after-response ${action} if { var(txn.${id}) -m found } ${when}`,
      ),
    );
  }
  // Filters are settings of the backend, so each may be named only once.
  if (middlewares.some((each) => each.kind === 'body-limit' && each.requestBytesMax))
    lines.push('filter lua.limit');
  const [types] = middlewares.flatMap((each) => (each.kind === 'compress' ? [each.types] : []));
  if (types)
    lines.push(
      'filter compression',
      'compression algo gzip',
      ...types.map((type) => `compression type ${word(type)}`),
    );
  return { lines: [...lines, ...responses.flat()], tables: tables.join('') };
}

function rulesOf(middleware: Exclude<Middleware, Of<'rate-limit'>>, id: string): Rules {
  switch (middleware.kind) {
    case 'basic-auth':
      return { request: basicAuth(middleware) };
    case 'forward-auth':
      return {
        request: forwardAuth(middleware),
        response: middleware.responseCookies ? [['lua.add_cookies', '{ var(txn.cookies) -m found }']] : [],
      };
    case 'login':
      return { request: login(middleware) };
    case 'redirect-scheme':
      return { request: redirectScheme(middleware, id) };
    case 'redirect-pattern':
      return { request: redirectPattern(middleware, id) };
    case 'strip-prefix':
      return { request: stripPrefix(middleware, id) };
    case 'add-prefix':
      return { request: setPath(`${formatWord(middleware.prefix)}%[path]`) };
    case 'replace-path':
      return { request: [keepPath, ...setPath(formatWord(middleware.path))] };
    case 'replace-pattern':
      return { request: replacePattern(middleware, id) };
    case 'headers':
      return headers(middleware);
    case 'cors':
      return cors(middleware, id);
    case 'allow-list':
      return { request: allowList(middleware, id) };
    case 'compress':
      // Compression is a filter, which `middlewareRules` adds.
      return { request: [] };
    case 'body-limit':
      return { request: bodyLimit(middleware) };
  }
}

const isAllowed = '{ var(req.verdict) -m str allow }';
const unanswered = `http-request ${answer(503, 'authentication is unavailable\n')} unless ${isAllowed}`;

/** Also removes spellings with `_` for `-`, which CGI and its descendants read as the same header. */
function removeHeader(name: string, end = '$'): string {
  const pattern = name.toLowerCase().split(/[-_]/).map(literalPattern).join('[-_]');
  return `http-request del-header ${word(`^${pattern}${end}`)} -m reg`;
}

/**
 * The agent checks the password, because bcrypt in HAProxy would block all routes. A stick table caches accepted
 * logins.
 */
function basicAuth(auth: BasicAuth): string[] {
  const { realm, userHeader } = auth;
  const challenge = formatWord(`Basic realm="${realm.replace(/["\\]/g, '\\$&')}"`);
  const refusal = `http-request return status 401 content-type text/plain string ${word('401 Unauthorized\n')} hdr www-authenticate ${challenge}`;
  return [
    `${refusal} unless { req.fhdr_cnt(authorization) eq 1 }`,
    `http-request set-var(req.login) req.fhdr(authorization),concat(${digest(auth)}),sha2(256)`,
    'http-request set-var(req.verdict) var(req.login),in_table(logins),iif(allow,ask)',
    `http-request lua.verify ${digest(auth)} unless ${isAllowed}`,
    `${refusal} if { var(req.verdict) -m str deny }`,
    unanswered,
    'http-request track-sc0 var(req.login) table logins',
    ...(userHeader
      ? [removeHeader(userHeader), `http-request add-header ${word(userHeader)} %[http_auth_user]`]
      : []),
    ...(auth.removesHeader ? ['http-request del-header authorization'] : []),
  ];
}

function forwardAuth(auth: ForwardAuth): string[] {
  return [
    'http-request set-var(req.verdict) str(ask)',
    `http-request lua.consult ${digest(auth)}`,
    unanswered,
    ...auth.responseHeaders.map((name) => removeHeader(name)),
    ...(auth.responseHeaderPrefix ? [removeHeader(auth.responseHeaderPrefix, '')] : []),
    'http-request lua.grant',
  ];
}

/**
 * Strips the login cookie and the `Remote-*` headers from requests for a private host name. This applies to all routes,
 * because a public one may share that name. Its program must get neither a visitor's cookie, which would open the
 * private route, nor a user name that the client has made up.
 */
export function privateHostRules(routes: readonly Route[]): string[] {
  const names = routes.flatMap(({ middlewares, certificateNames }) =>
    middlewares.some(({ kind }) => kind === 'login') ? certificateNames : [],
  );
  if (names.length === 0) return [];
  const patterns = [...new Set(names)].map((name) => name.split('*').map(literalPattern).join('[^.]+'));
  const ifPrivate = 'if { var(req.private) -m found }';
  return [
    ...patterns.map((pattern) => `acl private req.fhdr(host),host_only -m reg ${word(`^${pattern}\\.*$`)}`),
    'http-request set-var(req.private) bool(1) if private',
    `http-request set-var(req.session) req.cook(${siteCookie}) ${ifPrivate}`,
    `http-request replace-header cookie ${word(`^(.*?)${siteCookie}=[^;]*+;? ?(.*)$`)} ${word(String.raw`\1\2`)} ${ifPrivate}`,
    `http-request del-header remote- -m beg ${ifPrivate}`,
    `http-request del-header remote_ -m beg ${ifPrivate}`,
  ];
}

/** The agent verifies a cookie once, and a stick table remembers it for this host name and these settings. */
function login(check: Of<'login'>): string[] {
  const field = (number: number): string => `var(req.session),field(${number},~)`;
  const isKnown = '{ var(req.known) -m found }';
  return [
    'http-request set-var(req.visited) req.fhdr(host)',
    `http-request set-var(req.visit) var(req.session),concat(${digest(check)},req.visited),sha2(256)`,
    `http-request set-var(req.ends) ${field(2)}`,
    'http-request set-var(req.known) bool(1) if { var(req.visit),in_table(logins) } { date,sub(req.ends) lt 0 }',
    `http-request set-header ${siteCookieHeader} %[var(req.session)] unless ${isKnown}`,
    `http-request set-var(req.verdict) str(ask) unless ${isKnown}`,
    `http-request lua.consult ${digest(check)} unless ${isKnown}`,
    `${unanswered} || ${isKnown}`,
    `http-request del-header ${siteCookieHeader} unless ${isKnown}`,
    // Use counter 1: counter 0 tracks basic auth, and only Traefik's routers, which have no login, use the others.
    `http-request track-sc1 var(req.visit) table logins unless ${isKnown}`,

    `http-request add-header remote-user %[${field(3)},url_dec]`,
    `http-request add-header remote-groups %[${field(4)},url_dec]`,
  ];
}

function redirectScheme({ scheme, port, isPermanent }: Of<'redirect-scheme'>, id: string): string[] {
  const isDefault = port === undefined || port === (scheme === 'https' ? 443 : 80);
  const host = `%[req.fhdr(host),regsub(:[0-9]+$,)]${isDefault ? '' : `:${port}`}`;
  return [
    `acl ${id} req.hdr(x-forwarded-proto) -m str ${scheme === 'https' ? 'http ws' : 'https wss'}`,
    ...(isDefault ? [] : [`acl ${id} req.fhdr(host),port_only,sub(${port}),bool`]),
    ...redirectRules(`${scheme}://${host}%[pathq]`, isPermanent, id),
  ];
}

function redirectPattern({ replacement, isPermanent }: Of<'redirect-pattern'>, id: string): string[] {
  return [
    'http-request set-var-fmt(req.url) %[req.hdr(x-forwarded-proto)]://%[req.fhdr(host)]%[pathq]',
    `http-request set-var(req.${id}) ${word(`var(req.url),${regsub(replacement.pattern, ...replacement.parts)}`)}`,
    `acl ${id} var(req.${id}),strcmp(req.url),bool`,
    ...redirectRules(`%[var(req.${id})]`, isPermanent, id),
  ];
}

const keepPath = 'http-request set-header x-replaced-path %[path]';

/**
 * Sets the path and removes dot segments, which rewriting can create, as when `/api` is stripped from `/api../admin`.
 */
function setPath(format: string, condition = 'TRUE'): string[] {
  const actions = [
    `set-path ${format}`,
    'normalize-uri path-strip-dot',
    'normalize-uri path-strip-dotdot full',
  ];
  return actions.map((action) => `http-request ${action} if ${condition}`);
}

function rewritePath(id: string, pattern: string, converter: string): { prepare: string[]; apply: string[] } {
  return {
    prepare: [
      `acl ${id}.matches path -m reg -- ${word(pattern)}`,
      `http-request set-var(req.${id}) ${word(`path,${converter},ltrim(/)`)} if ${id}.matches`,
      `acl ${id} var(req.${id}) -m found`,
    ],
    apply: setPath(`/%[var(req.${id})]`, id),
  };
}

function stripPrefix({ pattern }: Of<'strip-prefix'>, id: string): string[] {
  const { prepare, apply } = rewritePath(id, `^(?:${pattern})`, regsub(`^(?:${pattern})`));
  return [
    ...prepare,
    `http-request set-var(req.prefix) ${word(`path,${regsub(`^(${pattern}).*`, 1)}`)} if ${id}`,
    `http-request add-header x-forwarded-prefix %[var(req.prefix)] if ${id}`,
    ...apply,
  ];
}

function replacePattern({ replacement: { pattern, parts } }: Of<'replace-pattern'>, id: string): string[] {
  const { prepare, apply } = rewritePath(id, pattern, regsub(pattern, ...parts));
  return [...prepare, `${keepPath} if ${id}`, ...apply];
}

function headerActions(changes: HeaderChanges): string[] {
  return changes.map(([name, value]) =>
    value === '' ? `del-header ${word(name)}` : `set-header ${word(name)} ${formatWord(value)}`,
  );
}

function headers({ request, response, httpsResponse }: Of<'headers'>): Rules {
  return {
    request: [
      ...headerActions(request).map((action) => `http-request ${action}`),
      'http-request set-var(txn.scheme) req.hdr(x-forwarded-proto)',
    ],
    response: [
      ...headerActions(response).map((action): [string] => [action]),
      ...headerActions(httpsResponse).map((action): [string, string] => [
        action,
        '{ var(txn.scheme) -m str https }',
      ]),
    ],
  };
}

function cors({ origins, originPatterns, preflight, response, addsVary }: Of<'cors'>, id: string): Rules {
  const isPreflight = `{ var(txn.${id}.preflight) -m found }`;
  const vary: [string, string] = ['add-header vary Origin', `!${isPreflight}`];
  const only = (changes: HeaderChanges, condition: string): [string, string][] =>
    headerActions(changes).map((action) => [action, condition]);
  return {
    request: [
      `acl ${id} always_false`,
      ...origins.map((origin) => `acl ${id} req.fhdr(origin) -m str -- ${word(origin)}`),
      ...originPatterns.map((pattern) => `acl ${id} req.fhdr(origin) -m reg -- ${word(pattern)}`),
      `http-request set-var(txn.${id}.origin) ${origins.includes('*') ? 'str(*)' : `req.fhdr(origin) if ${id}`}`,
      `http-request set-var(txn.${id}.preflight) bool(1) if METH_OPTIONS { req.fhdr(origin) -m found } { req.fhdr(access-control-request-method) -m found }`,
      `http-request return status 200 if ${isPreflight}`,
    ],
    response: [
      [
        `set-header access-control-allow-origin %[var(txn.${id}.origin)]`,
        `{ var(txn.${id}.origin) -m found }`,
      ],
      ...only(preflight, isPreflight),
      ...only(response, `!${isPreflight}`),
      ...(addsVary ? [vary] : []),
    ],
  };
}

/**
 * Returns the expression for the client's address. The depth is one more than Traefik's, because the gateway has
 * already appended the connection's address to `X-Forwarded-For`.
 */
function clientOf({ depth }: ClientSource): string {
  return depth ? `req.hdr_ip(x-forwarded-for,-${depth + 1})` : 'src';
}

function allowList(list: Of<'allow-list'>, id: string): string[] {
  const body = list.status === 403 ? 'Forbidden' : 'Refused';
  const direct = list.admitsDirect ? list.ranges.map((range) => `acl ${id}.direct src ${word(range)}`) : [];
  const orDirect = list.admitsDirect ? ` || ${id}.direct { req.hdr_cnt(x-forwarded-for) eq 1 }` : '';
  return [
    ...list.ranges.map((range) => `acl ${id} ${clientOf(list)} ${word(range)}`),
    ...direct,
    `http-request ${answer(list.status, body)} unless ${id}${orDirect}`,
  ];
}

/**
 * A token bucket stored as a single number (GCRA): the table keeps the time at which the bucket is full again. The
 * table has 32 bits for that, so time is counted in ticks of about a thousandth of the interval, modulo 2^32.
 */
function rateLimit(limit: Of<'rate-limit'>, table: string, counter: number): string[] {
  const tickUs = Math.ceil(limit.intervalMs);
  const ticks = (ms: number): number => Math.round((ms * 1_000) / tickUs);
  const interval = Math.max(1, ticks(limit.intervalMs));
  // Traefik delays a request that is slightly early, instead of refusing it.
  const debtMax = (limit.burst - 1) * interval + ticks(Math.min(limit.intervalMs / 2, 500));
  const retryAfter = `%[var(req.debt),sub(${(limit.burst - 1) * interval}),mul(${tickUs}),add(999999),div(1000000)]`;
  const key = limit.header ? `req.fhdr(${word(limit.header)})` : clientOf(limit);
  const stored = `sc_get_gpt0(${counter})`;
  return [
    `http-request set-var-fmt(req.client) -%[${key}]`,
    `http-request track-sc${counter} var(req.client),sha1 table ${table}`,
    `http-request set-var(req.now) date(0,us),div(${tickUs})`,
    `http-request set-var(req.debt) ${stored},sub(req.now),and(4294967295)`,
    `http-request set-var(req.debt) int(0) if { ${stored} eq 0 } || { var(req.debt) -m int gt 2147483647 }`,
    `http-request ${answer(429, 'Too Many Requests', ['retry-after', retryAfter])} if { var(req.debt) -m int gt ${debtMax} }`,
    `http-request sc-set-gpt0(${counter}) var(req.now),add(req.debt),add(${interval}),and(4294967295)`,
  ];
}

function bodyLimit({ requestBytesMax, responseBytesMax }: Of<'body-limit'>): string[] {
  const lines: string[] = [];
  if (requestBytesMax !== undefined)
    lines.push(
      `http-request ${answer(413, 'Request Entity Too Large')} if { req.hdr_val(content-length) gt ${requestBytesMax} }`,
      // A body of unknown length is counted as it passes.
      `http-request set-var(txn.room) int(${requestBytesMax}) unless { req.hdr(content-length) -m found }`,
    );
  if (responseBytesMax !== undefined)
    lines.push(
      `http-response ${answer(500, 'Internal Server Error')} if { res.hdr_val(content-length) gt ${responseBytesMax} }`,
    );
  return lines;
}
