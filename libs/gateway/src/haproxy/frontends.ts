/** The sections that every gateway has: they accept a request and choose its backend. */
import {
  clientLeftStatus,
  type GatewayHost,
  type GatewayItem,
  type Route,
  type Scheme,
} from '../contract.js';
import { pathBytesMax } from '../rules/values.js';
import { bucketCookie, bucketCount, failingMark, keyHeader, keyMark, versionHeader } from './backends.js';
import { choiceRules } from './choice-rules.js';
import { errorRules, taskFailurePages } from './error-pages.js';
import { logRules } from './log-line.js';
import { badRequest, requestSyntaxRules, responseSyntaxRules, urlSyntaxRules } from './message-syntax.js';
import {
  eventStreamNice,
  gatewayFiles,
  healthBackend,
  healthPath,
  mapFiles,
  newSide,
  notFoundBackend,
  upgradeSide,
} from './names.js';
import { originalPathRules } from './original-paths.js';
import { anySite, schemeLetters, toHttps, type RouteMap } from './route-map.js';
import { answer, redirectRules, regsub, section, word } from './text.js';
import { privateHostRules } from './middleware-rules.js';

interface Context {
  host: GatewayHost;
  settings: GatewayItem;
}

/** For backends: a client that has closed only its sending side still gets its response. */
const keepsHalfClosed = 'no option abortonclose';
const ports = { http: 80, https: 443 } as const;
const origin = '^(?:https?://[^/?#]++)?+';
/** A URL whose path reads the same for every server: ASCII without escapes, dot segments, empty segments or parameters. */
const plainUrl = String.raw`${origin}(?=/)(?:/[^/.%\\;?#\x80-\xff][^/%\\;?#\x80-\xff]*+)*+/?(?:\?[^#]*+)?$`;
/** RFC 3986's reserved characters, and `%`. Like Traefik, routing does not decode them. */
const reservedEscape = '%(2[13-9A-CF]|3[ABDF]|40|5[BD])';

export function fixedSections({ host, settings }: Context, choices: RouteMap['choices']): string {
  const schemes = (['http', 'https'] as const).filter((scheme) => host.binds[scheme].length > 0);
  const conditional = choiceRules(choices);
  return [
    section('global', [
      `stats socket unix@${gatewayFiles.apiSocket} mode 600 level admin`,
      'expose-experimental-directives',
      `lua-load-per-thread ${gatewayFiles.lua}`,
      `maxconn ${host.connectionsMax}`,
      // The headers of a request or response may take 32 KiB, and the middlewares may add 8 KiB.
      'tune.bufsize 40960',
      'tune.maxrewrite 8192',
      'tune.http.maxhdr 1000',
      // Disable the pattern cache, because matching a compiled expression is cheaper than looking up its result.
      'tune.pattern.cache-size 0',
      // Each thread keeps this much freed memory. The default fits only 12 buffers, and further ones cost page faults.
      'tune.memory.hot-size 8388608',
      'ssl-default-bind-options ssl-min-ver TLSv1.2',
      // Nothing uses HAProxy's own HTTP client. Loading the system's CAs for it would take most of the time of a reload.
      'httpclient.ssl.verify none',
      host.user && `uid ${host.user.uid}`,
      host.user && `gid ${host.user.gid}`,
      ...(host.globalLines ?? []),
    ]),
    section('ring requests', [
      'format raw',
      'maxlen 8192',
      'size 4194304',
      'timeout connect 1s',
      'timeout server 1h',
      `server agent unix@${gatewayFiles.logSocket}`,
    ]),
    section('defaults own', [
      'mode http',
      'timeout connect 3s',
      // A client may pause a download or keep a stream quiet. TCP keepalives find the clients that are gone.
      'timeout client 1h',
      'option clitcpka',
      'clitcpka-idle 180',
      'timeout http-request 10s',
      'timeout http-keep-alive 180s',
      'timeout server 1h',
      'timeout tunnel 1h',
      // At a reload, close an idle connection only after its next response. Closing it at once would race with the
      // client's next request.
      'option idle-close-on-response',
      'option dontlognull',
      'option http-ignore-probes',
      // Lets a frontend notice that the HTTP/2 client of a held request has left. Only a defaults section can give it this option.
      'option abortonclose',
    ]),
    ...schemes.flatMap((scheme) => [
      frontend({ host, settings }, scheme, conditional),
      // An old worker gets no updates about tasks, so it passes its clients' requests to the current worker.
      section(`backend successor-${scheme}`, [
        'option http-server-close',
        keepsHalfClosed,
        `server successor unix@next-${scheme}.sock send-proxy-v2`,
      ]),
    ]),
    ...(schemes.includes('https') ? tlsChallengeSections({ host, settings }) : []),
    host.httpChallengeSocket === undefined
      ? ''
      : section('backend http-challenge', [
          keepsHalfClosed,
          `server agent unix@${word(host.httpChallengeSocket)}`,
        ]),
    section(`backend ${notFoundBackend}`, errorRules(404)),
    section(`backend ${healthBackend}`, [
      'http-after-response set-header cache-control no-store',
      `http-request ${answer(503, 'shutting down\n')} if { ${isIn(mapFiles.node, 'str(shutting-down)')} }`,
      `http-request ${answer(200, 'ok\n')}`,
    ]),
    section('backend logins', ['stick-table type binary len 32 size 100k expire 10m']),
  ].join('');
}

export function trustedAcl({ trustedPeers }: GatewayItem): string[] {
  if (trustedPeers.length === 0) return ['acl trusted always_false'];
  return trustedPeers.map((range) => `acl trusted src ${word(range)}`);
}

function privateBind({ user }: GatewayHost, socket: string): string {
  return `bind unix@${socket} mode 600${user ? ` uid ${user.uid}` : ''} accept-proxy`;
}

function proxyProtocolRule({ expectsProxyProtocol }: GatewayItem): string | false {
  return expectsProxyProtocol && 'tcp-request connection expect-proxy layer4 if trusted';
}

function frontend({ host, settings }: Context, scheme: Scheme, conditional: readonly string[]): string {
  const tls = scheme === 'https' ? ` ssl crt-list ${word(host.certificateList)} alpn h2,http/1.1` : '';
  const isBehindChallenges = scheme === 'https' && host.tlsChallengeSocket !== undefined;
  const binds = isBehindChallenges
    ? [privateBind(host, 'tls.sock')]
    : host.binds[scheme].map((address) => `bind ${address}`);
  // Backends read the scheme and the port from the frontend's name and ID.
  return section(`frontend ${scheme}`, [
    `id ${ports[scheme]}`,
    ...binds.map((bind) => bind + tls),
    privateBind(host, `next-${scheme}.sock`),
    ...trustedAcl(settings),
    proxyProtocolRule(settings),
    ...logRules(settings.writesAccessLog),
    ...requestSyntaxRules,
    `acl simple url -m reg ${word(plainUrl)}`,
    // Most requests are routed by these three rules.
    `http-request set-var(req.path) path,${pathKey} if !http1 simple || { url_beg / } simple`,
    `http-request set-var(txn.route) req.fhdr(host),bytes(0,255),hex,${lookUp(scheme, 'req.path')}`,
    'http-request allow if { var(txn.route) -m beg route. } || { stopping }',
    ...normalizingRules(),
    ...lookupRules(scheme),
    ...(conditional.length > 0 ? ['http-request del-header x-forwarded- -m beg unless trusted'] : []),
    ...conditional,
    ...ownPathRules(host),
    ...originalPathRules,
    ...(scheme === 'http' ? plainHttpRules(host) : []),
    ...holdingRules(),
    ...splittingRules(),
    `use_backend successor-${scheme} if { stopping }`,
    `use_backend %[var(txn.route)]${upgradeSide} if { req.fhdr(upgrade) -m found } { var(txn.route),concat(${upgradeSide}),nbsrv gt 0 }`,
    'use_backend %[var(txn.route)]',
  ]);
}

/**
 * Converts a path to its key in the route map. The path is truncated first, because `hex` fails on a long path, and the
 * request would then match another route's key.
 */
const pathKey = `concat(?),bytes(0,${pathBytesMax + 1}),hex`;

function lookUp(scheme: Scheme, pathVariable: string): string {
  return `concat(${schemeLetters[scheme]},${pathVariable}),map_beg(${mapFiles.routes},${notFoundBackend})`;
}

/** Normalizes the path, or `//admin` and `/%61dmin` would miss the route for `/admin` and bypass its password. */
function normalizingRules(): string[] {
  const steps = [
    'percent-decode-unreserved strict',
    'percent-to-uppercase strict',
    'path-merge-slashes',
    'path-strip-dot',
    'path-strip-dotdot full',
  ];
  return [
    'acl plain var(req.path) -m found',
    ...urlSyntaxRules,
    `http-request ${answer(414, 'URI Too Long')} if !plain { path -m len gt 8192 }`,
    'http-request set-var(req.original) pathq if !plain',
    // The query is set aside, because normalizing it would break signed URLs.
    `http-request set-var(req.query) ${word(`pathq,${regsub('^[^?]*')}`)} if !plain`,
    'http-request set-pathq %[path] if !plain',
    ...steps.map((step) => `http-request normalize-uri ${step} if !plain`),
    'http-request set-pathq %[path]%[var(req.query)] if !plain',
  ];
}

function lookupRules(scheme: Scheme): string[] {
  const site = `var(req.site),hex,map_str(${mapFiles.sites})`;
  const loose = ['url_dec', regsub('\\x5c', '/'), regsub(';[^/]*'), regsub('//+', '/')].join(',');
  return [
    'http-request set-var(req.host) req.fhdr(host),host_only',
    'http-request set-var(req.name) var(req.host),rtrim(.)',
    'http-request set-var(req.site) var(req.name)',
    `http-request set-var(req.site) var(req.site),regsub(^[^.]+,*) unless { ${site} -m found }`,
    `http-request set-var(req.site) str(${anySite}) unless { ${site} -m found }`,
    'http-request set-var(req.exact) path if plain',
    `http-request set-var(req.exact) ${word(`path,${regsub(reservedEscape, '%25', 1)},url_dec`)} if !plain`,
    `http-request set-var(req.key) var(req.exact),${pathKey}`,
    `http-request set-var(txn.route) var(req.site),hex,${lookUp(scheme, 'req.key')}`,
    `acl guarded ${site} -m str guarded`,
    // Reject raw non-ASCII bytes on guarded sites. Some servers trim bytes such as 0xA0 as white space, so a guarded
    // path with such a byte appended would be served without its guard.
    `${badRequest} if !plain guarded { path -m reg ${word(String.raw`[\x80-\xff]`)} }`,
    // Servers disagree on the meaning of `%2F`, backslashes and `;` in a path. On a guarded site, reject the request
    // unless the strict and the loose reading lead to the same route.
    `http-request set-var(req.loose) ${word(`path,${loose}`)} if !plain guarded`,
    'acl ambiguous var(req.loose) -m found',
    `${badRequest} if { var(req.loose) -m reg ${word(String.raw`/\.\.?(?:/|$)|\x00`)} }`,
    `http-request set-var(req.key) var(req.loose),${pathKey} if ambiguous`,
    `${badRequest} if ambiguous !{ var(req.site),hex,${lookUp(scheme, 'req.key')},strcmp(txn.route) eq 0 }`,
    'http-request set-var(req.mark) var(txn.route),field(1,/)',
    'http-request set-var(txn.route) var(txn.route),field(2,/) if { var(req.mark) -m beg @ }',
  ];
}

function isIn(map: string, key: string): string {
  return `${key},map_str(${map}) -m found`;
}

/**
 * The gateway's own paths, which win over every route. Challenges are answered on port 443 too, because a CA follows
 * redirects, and a proxy in front of the gateway may redirect it to HTTPS.
 */
function ownPathRules({ httpChallengeSocket }: GatewayHost): string[] {
  const isChallenge = `{ path_beg /.well-known/acme-challenge/ } { ${isIn(mapFiles.challenged, 'var(req.name)')} }`;
  return [
    `http-request set-var(txn.route) str(${healthBackend}) if { path ${healthPath} }`,
    ...(httpChallengeSocket ? [`http-request set-var(txn.route) str(http-challenge) if ${isChallenge}`] : []),
  ];
}

function plainHttpRules({ binds }: GatewayHost): string[] {
  const isHttpsOnly = `{ var(txn.route) -m str ${toHttps} }`;
  const redirects = [
    `acl certified ${isIn(mapFiles.certified, 'var(req.name)')}`,
    `acl certified ${isIn(mapFiles.certified, 'var(req.name),regsub(^[^.]+,*)')}`,
    // Do not redirect requests from a load balancer that has terminated TLS, or they would loop forever.
    'http-request set-var(req.secure) bool(1) if trusted { req.hdr(x-forwarded-proto) -m str https }',
    ...redirectRules(
      'https://%[var(req.host)]%[pathq]',
      true,
      `{ ${isIn(mapFiles.redirects, 'var(txn.route)')} } certified !{ var(req.secure) -m found }`,
    ),
    ...redirectRules(
      'https://%[var(req.host)]%[pathq]',
      true,
      `${isHttpsOnly} !{ var(req.secure) -m found }`,
    ),
  ];
  return [
    ...(binds.https.length > 0 ? redirects : []),
    `http-request set-var(txn.route) str(${notFoundBackend}) if ${isHttpsOnly}`,
  ];
}

/**
 * Rules that hold requests. They are in the frontend, so that a request held across a reload goes to the new worker.
 */
function holdingRules(): string[] {
  return [
    `http-request lua.hold if { ${isIn(mapFiles.holds, 'var(txn.route)')} } { var(txn.route),nbsrv eq 0 } || { ${isIn(mapFiles.paused, 'var(txn.route)')} }`,
    `http-request return status ${clientLeftStatus} if { var(req.abandoned) -m found }`,
    'http-request allow if { stopping }',
  ];
}

/**
 * Each client is assigned a random bucket once, and goes to the new revision while its bucket is below the revision's
 * share.
 */
function splittingRules(): string[] {
  return [
    `http-request set-var(req.share) var(txn.route),map_str_int(${mapFiles.splits})`,
    'http-request allow unless { var(req.share) -m found }',
    `http-request set-var(req.secret) var(txn.route),concat(${keyMark}),map_str(${mapFiles.picks})`,
    `acl keyed req.fhdr(${keyHeader}),secure_memcmp(req.secret) -m bool`,
    `acl node src,map_ip(${mapFiles.nodeAddresses}) -m found`,
    'acl node src_is_local',
    // Proxied requests need the key even if they come from a node, because a proxy passes on the headers of strangers.
    'acl proxied req.fhdr(x-forwarded-for) -m found',
    `http-request del-header ${versionHeader} unless keyed || node !proxied !trusted`,
    `http-request del-header ${keyHeader}`,
    `http-request set-var(txn.chosen) bool(1) if { req.fhdr(${versionHeader}) -m found }`,
    `http-request set-var(req.bucket) req.cook_val(${bucketCookie}),mod(${bucketCount})`,
    `http-request set-var(req.failing) var(txn.route),concat(${failingMark}),map_str(${mapFiles.splits})`,
    `http-request set-var(req.bucket) rand(${bucketCount}) if { var(req.failing) -m found }`,
    `http-request set-var(txn.drawn) rand(${bucketCount}) unless { var(req.bucket) -m int ge 0 }`,
    'http-request set-var(req.bucket) var(txn.drawn)',
    `http-request set-var(req.share) int(${bucketCount}) if { req.hdr(${versionHeader}) -m str -i new }`,
    `http-request set-var(req.share) int(0) if { req.hdr(${versionHeader}) -m str -i old }`,
    `http-request set-var(txn.route) var(txn.route),concat(${newSide}) if { var(req.bucket),sub(req.share) lt 0 }`,
  ];
}

function tlsChallengeSections({ host, settings }: Context): string[] {
  if (host.tlsChallengeSocket === undefined) return [];
  return [
    section('listen tls', [
      'mode tcp',
      ...host.binds.https.map((address) => `bind ${address}`),
      ...trustedAcl(settings),
      proxyProtocolRule(settings),
      keepsHalfClosed,
      'tcp-request inspect-delay 5s',
      'tcp-request content accept if { req.ssl_hello_type 1 }',
      'use_backend tls-challenge if { req.ssl_alpn acme-tls/1 }',
      'server https unix@tls.sock send-proxy-v2',
    ]),
    section('backend tls-challenge', [
      'mode tcp',
      keepsHalfClosed,
      `server agent unix@${word(host.tlsChallengeSocket)}`,
    ]),
  ];
}

/** The `defaults` of the routes' backends. HAProxy runs its rules before each backend's own. */
export function routeDefaults(settings: GatewayItem, routes: readonly Route[]): string {
  const trustsAny = settings.trustedPeers.length > 0;
  const fill = (name: string, value: string): string =>
    `http-request add-header ${name} ${value}${trustsAny ? ` unless { req.fhdr(${name}) -m found }` : ''}`;
  const untrusted = trustsAny ? ' unless trusted' : '';
  return section('defaults routes', [
    'mode http',
    'timeout connect 3s',
    'timeout server 60s',
    'timeout tunnel 1h',
    'balance leastconn',
    'option allbackups',
    'retries 2',
    'retry-on conn-failure empty-response',
    'option redispatch 1',
    ...taskFailurePages,
    ...responseSyntaxRules,
    ...(trustsAny ? trustedAcl(settings) : []),
    'http-request disable-l7-retry unless { method GET HEAD OPTIONS PUT DELETE }',
    `http-request del-header x-forwarded- -m beg${untrusted}`,
    `http-request del-header x-real-ip${untrusted}`,
    trustsAny &&
      `http-request set-header x-forwarded-for ${word('%[req.fhdr(x-forwarded-for)], %[src]')} if { req.fhdr(x-forwarded-for) -m found }`,
    fill('x-forwarded-for', '%[src]'),
    fill('x-real-ip', '%[src]'),
    fill('x-forwarded-host', '%[req.fhdr(host)]'),
    fill('x-forwarded-proto', '%[fe_name]'),
    // A Host header with a port always misses the first route lookup, so the later rules have set `req.host`.
    'http-request add-header x-forwarded-port %[req.fhdr(host),port_only] if { var(req.host) -m found } { req.fhdr(host),port_only gt 0 } !{ req.fhdr(x-forwarded-port) -m found }',
    'http-request add-header x-forwarded-port %[fe_id] unless { req.fhdr(x-forwarded-port) -m found }',
    ...privateHostRules(routes),
    // Once the response has begun, an event stream may be idle for a long time.
    'http-response set-timeout server 1h',
    `http-response set-nice ${eventStreamNice} if { res.fhdr(content-type) -i -m beg text/event-stream }`,
  ]);
}
