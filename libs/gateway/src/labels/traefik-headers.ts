/** Traefik's `headers` middleware: custom headers, security headers and CORS. */
import { invalidArgument } from '#libs/model';
import type { HeaderChanges } from '../contract.js';
import { compilePattern } from '../rules/pattern.js';
import { integer, listOf, plainText, simpleName } from '../rules/values.js';
import type { Step } from './declaration.js';
import type { Options } from './options.js';

/** Options whose value is that of one response header. */
const valueHeaders = {
  contentSecurityPolicy: 'content-security-policy',
  contentSecurityPolicyReportOnly: 'content-security-policy-report-only',
  customBrowserXssValue: 'x-xss-protection',
  customFrameOptionsValue: 'x-frame-options',
  featurePolicy: 'feature-policy',
  permissionsPolicy: 'permissions-policy',
  publicKey: 'public-key-pins',
  referrerPolicy: 'referrer-policy',
};

/** Boolean options that add a response header. `valueHeaders` override them. */
const switchedHeaders: Record<string, [string, string]> = {
  browserXssFilter: ['x-xss-protection', '1; mode=block'],
  contentTypeNosniff: ['x-content-type-options', 'nosniff'],
  frameDeny: ['x-frame-options', 'DENY'],
};

const seconds = integer(0, Number.MAX_SAFE_INTEGER);
/** Joins the lines of a header's value, because Compose files often fold a long policy over several lines. */
const headerValue = (text: string): string =>
  plainText(
    text
      .split(/[\r\n\t]+/)
      .map((line) => line.trim())
      .join(' '),
  );

/**
 * Rejects the headers that labels must not set, because changing them would make two parties disagree on where a
 * message ends.
 */
export function headerName(text: string): string {
  if (/^(?:content-length|transfer-encoding)$/i.test(text))
    throw invalidArgument(`a middleware cannot change the ${text} header`);
  return simpleName(text);
}

export function parseHeaders(options: Options): Step[] {
  const custom = (prefix: string): HeaderChanges =>
    options.below(prefix).each((name, value) => [headerName(name).toLowerCase(), headerValue(value)]);
  const response = [
    ...Object.entries(switchedHeaders).flatMap(([option, header]) => (options.isOn(option) ? [header] : [])),
    ...present(
      Object.entries(valueHeaders).map(([option, name]) => [name, options.get(option, headerValue)]),
    ),
    ...custom('customResponseHeaders'),
  ];
  const transportSecurity = strictTransportSecurity(options);
  const isForced = options.isOn('forceSTSHeader');
  // These options help Traefik recognize HTTPS behind a proxy. The gateway learns that from its trusted peers.
  options.ignore('sslProxyHeaders', 'hostsProxyHeaders');
  const isTemporary = options.isOn('sslTemporaryRedirect');
  const redirect: Step = { kind: 'redirect-scheme', scheme: 'https', isPermanent: !isTemporary };
  const hosts = options.get(
    'allowedHosts',
    listOf((host) => host.toLowerCase()),
  );
  return [
    ...(hosts ? [{ kind: 'allowed-hosts' as const, hosts }] : []),
    ...(options.isOn('sslRedirect') || isTemporary ? [redirect] : []),
    ...cors(options),
    {
      kind: 'headers',
      request: custom('customRequestHeaders'),
      response: isForced ? [...transportSecurity, ...response] : response,
      httpsResponse: isForced ? [] : transportSecurity,
    },
  ];
}

function present(headers: [string, string | false | undefined][]): HeaderChanges {
  return headers.filter((header): header is [string, string] => Boolean(header[1]));
}

function strictTransportSecurity(options: Options): HeaderChanges {
  const maxAge = options.get('stsSeconds', seconds);
  const more = `${options.isOn('stsIncludeSubdomains') ? '; includeSubDomains' : ''}${options.isOn('stsPreload') ? '; preload' : ''}`;
  return maxAge ? [['strict-transport-security', `max-age=${maxAge}${more}`]] : [];
}

function cors(options: Options): Step[] {
  const list = (name: string): string | undefined =>
    options.get(name, (text) => listOf(String)(plainText(text)).join(','));
  const origins = options.get('accessControlAllowOriginList', listOf(plainText)) ?? [];
  const originPatterns = options.get('accessControlAllowOriginListRegex', listOf(compilePattern)) ?? [];
  const credentials: [string, string | false] = [
    'access-control-allow-credentials',
    options.isOn('accessControlAllowCredentials') && 'true',
  ];
  const maxAge = options.get('accessControlMaxAge', seconds) ?? 0;
  const preflight = present([
    credentials,
    ['access-control-allow-headers', list('accessControlAllowHeaders')],
    ['access-control-allow-methods', list('accessControlAllowMethods')],
  ]);
  const response = present([
    credentials,
    ['access-control-expose-headers', list('accessControlExposeHeaders')],
  ]);
  const addsVary = options.isOn('addVaryHeader');
  if (origins.length + originPatterns.length + preflight.length + response.length + maxAge === 0 && !addsVary)
    return [];
  preflight.push(['access-control-max-age', String(maxAge)]);
  return [{ kind: 'cors', origins, originPatterns, preflight, response, addsVary }];
}
