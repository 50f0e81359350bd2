/**
 * Traefik's middlewares. A mistake in one, or an unsupported type that may be a guard, closes the routes that use it.
 */
import { invalidArgument } from '#libs/model';
import type { BasicAuth, ClientSource, ForwardAuth } from '../contract.js';
import { compilePattern, compileReplacement, escapePattern } from '../rules/pattern.js';
import {
  addressRange,
  attempt,
  duration,
  integer,
  listOf,
  oneOf,
  percentEncoded,
  plainText,
  portNumber,
  quoted,
  routePath,
  simpleName,
} from '../rules/values.js';
import type { Step } from './declaration.js';
import type { Options } from './options.js';
import { headerName, parseHeaders } from './traefik-headers.js';

/** Unsupported middleware types that a route can do without. They cause a warning instead of closing the route. */
const skippedTypes = ['circuitbreaker', 'contenttype', 'errors', 'inflightreq', 'retry'];
/** The accepted hashes. bcrypt's cost is limited to 15, because a higher one takes seconds of CPU for each attempt. */
const passwordHash =
  /^(?:\$2[abxy]\$(?:0[4-9]|1[0-5])\$[./\w]{53}|\$(?:apr1|1)\$[^$]{0,8}\$[./\w]{22}|\{SHA\}[\w+/]{27}=)$/;
/** Prefixes of media types. Server-sent events are left out, because compression would delay them. */
export const compressedTypes = [
  ...['css', 'csv', 'html', 'javascript', 'markdown', 'plain', 'xml'].map((type) => `text/${type}`),
  ...[
    'atom+xml',
    'javascript',
    'json',
    'ld+json',
    'manifest+json',
    'rss+xml',
    'wasm',
    'xhtml+xml',
    'xml',
  ].map((type) => `application/${type}`),
  'font/otf',
  'font/ttf',
  'image/svg+xml',
];

const urlPath = (text: string): string => percentEncoded(routePath(text.startsWith('/') ? text : `/${text}`));
const byteCount = integer(0, Number.MAX_SAFE_INTEGER);

/** Unsupported options that may restrict access, by middleware type. */
const guardOptions: Record<string, RegExp> = {
  forwardauth: /\.(?:forwardBody|preserveRequestMethod|headerField|authResponse\w*)$/i,
  ipallowlist: /./,
  ipwhitelist: /./,
};

type UsersFiles = ReadonlyMap<string, string>;

const parsers: Record<string, (options: Options, usersFiles: UsersFiles) => Step | Step[]> = {
  addprefix: (options) => ({ kind: 'add-prefix', prefix: options.require('prefix', urlPath) }),
  basicauth: basicAuth,
  buffering(options) {
    options.ignore('memRequestBodyBytes', 'memResponseBodyBytes');
    const requestBytesMax = options.get('maxRequestBodyBytes', byteCount);
    const responseBytesMax = options.get('maxResponseBodyBytes', byteCount);
    return {
      kind: 'body-limit',
      ...(requestBytesMax && { requestBytesMax }),
      ...(responseBytesMax && { responseBytesMax }),
    };
  },
  chain: (options) => ({ kind: 'chain', names: options.require('middlewares', listOf(plainText)) }),
  compress(options) {
    const types = listOf((type) => plainText(type).toLowerCase());
    const excluded = options.get('excludedContentTypes', types) ?? [];
    const included = options.get('includedContentTypes', types) ?? compressedTypes;
    const left = included.filter((type) => !excluded.includes(type));
    return options.isPresent() && left.length > 0 ? { kind: 'compress', types: left } : [];
  },
  forwardauth: forwardAuth,
  headers: parseHeaders,
  ipallowlist: allowList,
  ipwhitelist: allowList,
  ratelimit: rateLimit,
  redirectregex: (options) => ({
    kind: 'redirect-pattern',
    replacement: replacementOf(options, (text) => plainText(text).replace(/[^!-~]+/gu, encodeURI)),
    isPermanent: options.isOn('permanent'),
  }),
  redirectscheme(options) {
    const port = options.get('port', portNumber);
    return {
      kind: 'redirect-scheme',
      scheme: options.require('scheme', oneOf('http', 'https')),
      ...(port && { port }),
      isPermanent: options.isOn('permanent'),
    };
  },
  replacepath: (options) => ({ kind: 'replace-path', path: options.require('path', urlPath) }),
  replacepathregex: (options) => ({
    kind: 'replace-pattern',
    replacement: replacementOf(options, (text) => percentEncoded(text).replaceAll('?', '%3F')),
  }),
  stripprefix(options) {
    options.ignore('forceSlash');
    return options.require('prefixes', (text) =>
      stripPrefix(listOf(percentEncoded)(text).map(escapePattern)),
    );
  },
  stripprefixregex: (options) => options.require('regex', (text) => stripPrefix(listOf(String)(text))),
};

/** The name of a middleware or service. Traefik 2 calls the Swarm provider `docker`. */
export function reference(text: string): string {
  return plainText(text).replace(/(?:@swarm|@docker)+$/, '');
}

export function parseMiddleware(options: Options, usersFiles: UsersFiles): Step[] {
  const types = [...new Set(options.groups().map(([type]) => type.toLowerCase()))];
  const [type = ''] = types;
  if (types.length > 1)
    throw invalidArgument(
      `it has several types (${types.map(quoted).join(', ')}); define a separate middleware for each type`,
    );
  if (skippedTypes.includes(type)) return [];
  if (!Object.hasOwn(parsers, type)) throw invalidArgument(`the type ${quoted(type)} is not supported`);
  const steps = [parsers[type]?.(options.below(type), usersFiles) ?? []].flat();
  requireNoUnreadGuard(options, guardOptions[type]);
  return steps;
}

export function requireNoUnreadGuard(options: Options, pattern: RegExp | undefined): void {
  const [label] = pattern ? options.matching(pattern).unreadLabels() : [];
  if (label !== undefined) throw invalidArgument(`${label} is not supported, and may restrict access`);
}

function stripPrefix(sources: string[]): Step {
  return { kind: 'strip-prefix', pattern: compilePattern(sources.join('|')) };
}

function replacementOf(options: Options, encode: (text: string) => string) {
  const template = options.get('replacement', String) ?? '';
  return options.require('regex', (source) => compileReplacement(source, template, encode));
}

function basicAuth(options: Options, usersFiles: UsersFiles): BasicAuth {
  const inFile = options.get('usersFile', (path) => {
    // A file that was given on the command line is known only by its base name.
    const users = usersFiles.get(path) ?? usersFiles.get(path.replace(/^.*\//, ''));
    if (users !== undefined) return parseUsers(users);
    throw invalidArgument('the file is unknown. Read it with "enxame gateway enable --traefik-config PATH"');
  });
  const userHeader = options.get('headerField', headerName);
  return {
    kind: 'basic-auth',
    users: inFile
      ? [...inFile, ...(options.get('users', parseUsers) ?? [])]
      : options.require('users', parseUsers),
    realm: options.get('realm', (realm) => plainText(realm.slice(0, 200))) ?? 'traefik',
    removesHeader: options.isOn('removeHeader'),
    ...(userHeader && { userHeader }),
  };
}

const parseUsers = listOf(parseUser);

/** The users in an htpasswd file. Errors never repeat the file's text. */
export function parseHtpasswd(text: string): BasicAuth['users'] {
  const users = text.split('\n').flatMap((written, index) => {
    const line = written.trim();
    if (line === '' || line.startsWith('#')) return [];
    const { value } = attempt(() => parseUser(line));
    if (value) return value;
    throw invalidArgument(`line ${index + 1} ${userForm}`);
  });
  if (users.length === 0) throw invalidArgument('the file lists no users');
  return users;
}

const userForm =
  'must have the form NAME:HASH, as printed by "htpasswd -nB NAME". The hash must be bcrypt (cost 15 or less), MD5 or SHA1';

/** The message never repeats the value, which may be a password. */
function parseUser(text: string): BasicAuth['users'][number] {
  const [, name, hash = ''] = /^([^:\p{Cc}]+):(.*)$/u.exec(text) ?? [];
  if (name !== undefined && passwordHash.test(hash)) return { name, hash };
  throw invalidArgument(`each user ${userForm}. Write each $ as $$ in a Compose file, but nowhere else`);
}

function forwardAuth(options: Options): ForwardAuth {
  // The gateway has already replaced the X-Forwarded-* headers of untrusted peers.
  options.ignore('trustForwardHeader');
  const names = listOf((name) => headerName(name).toLowerCase());
  const requestHeaders = options.get('authRequestHeaders', names);
  const responseCookies = options.get('addAuthCookiesToResponse', listOf(plainText));
  const responseHeaderPrefix = options.get('authResponseHeadersRegex', (source) => {
    const prefix = /^\^([\w-]{1,100})(?:\.[*+]\$?)?$/.exec(source)?.[1];
    if (prefix === undefined)
      throw invalidArgument('the regular expression must be a plain prefix, such as ^X-Auth-');
    return prefix.toLowerCase();
  });
  return {
    kind: 'forward-auth',
    address: options.require('address', (text) => {
      if (URL.canParse(plainText(text)) && /^https?:\/\//i.test(text)) return new URL(text).href;
      throw invalidArgument('the value must be a URL that starts with http:// or https://');
    }),
    ...(requestHeaders && { requestHeaders }),
    responseHeaders: options.get('authResponseHeaders', names) ?? [],
    ...(responseHeaderPrefix && { responseHeaderPrefix }),
    ...(responseCookies && { responseCookies }),
    skipsTlsVerification: options.isOn('tls.insecureSkipVerify'),
  };
}

function clientSource(strategy: Options): ClientSource {
  const depth = strategy.get('depth', integer(0, 9));
  if (strategy.get('excludedIPs', String) && !depth)
    throw invalidArgument('ipstrategy.excludedips is not supported; use ipstrategy.depth');
  return depth ? { depth } : {};
}

function allowList(options: Options): Step {
  return {
    kind: 'allow-list',
    ranges: options.require('sourceRange', (text) => {
      const ranges = listOf(addressRange)(text);
      if (ranges.length === 0) throw invalidArgument('expected at least one IP address or range');
      return ranges;
    }),
    status: options.get('rejectStatusCode', integer(400, 599)) ?? 403,
    ...clientSource(options.below('ipStrategy')),
  };
}

function rateLimit(options: Options): Step | Step[] {
  const average = options.get('average', integer(0, 1_000_000_000)) ?? 0;
  const periodMs = options.get('period', duration) ?? 1_000;
  const burst = options.get('burst', integer(0, 1_000_000)) || 1;
  const source = options.below('sourceCriterion');
  const header =
    source.get('requestHeaderName', simpleName) ?? (source.isOn('requestHost') ? 'host' : undefined);
  const client = clientSource(source.below('ipStrategy'));
  if (average === 0) return [];
  const intervalMs = periodMs / average;
  // Limit the time to refill the bucket. Its table entry must last one interval longer than that, and HAProxy keeps an
  // entry for 24 days at most.
  if (intervalMs * burst > 14 * 86_400_000)
    throw invalidArgument(
      '"burst" * "period" / "average" must be at most 14 days: lower "burst" or "period", or raise "average"',
    );
  return { kind: 'rate-limit', intervalMs, burst, ...(header && { header }), ...client };
}
