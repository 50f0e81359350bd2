/** Errors for requests that got no response. They use Go's wording, because scripts match on it. */
import { withoutCredentials } from '#libs/http';
import { EnxameError } from '#libs/model';
import { errnoOf } from '../content/disk.js';

/** The cause of an error whose message is already complete. It keeps only the code of Node's original error. */
class NoAnswer extends Error {
  constructor(readonly code: string) {
    super('');
  }
}

/** The error code for a refusal by a proxy, used alongside the system's and OpenSSL's codes. */
const proxyRefusal = 'PROXY_REFUSAL';
const unknownAuthority =
  "certificate signed by unknown authority (add the CA to the system's trust store or, for a registry, to /etc/docker/certs.d/HOST/ca.crt)";
const outdated = 'certificate has expired or is not yet valid';

const certificateReasons: Readonly<Record<string, string>> = {
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT: unknownAuthority,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: unknownAuthority,
  SELF_SIGNED_CERT_IN_CHAIN: unknownAuthority,
  DEPTH_ZERO_SELF_SIGNED_CERT: unknownAuthority,
  CERT_HAS_EXPIRED: outdated,
  CERT_NOT_YET_VALID: outdated,
};

/** Failures that a retry within seconds does not change. */
const lastingCodes = new Set([
  'ENOTFOUND',
  'EAI_AGAIN',
  'ECONNREFUSED',
  'ENETUNREACH',
  'EHOSTUNREACH',
  proxyRefusal,
  'ERR_TLS_CERT_ALTNAME_INVALID',
  ...Object.keys(certificateReasons),
]);

/**
 * Returns true for failures that a quick retry will not fix, such as an unknown name or a closed port. The scheduler
 * retries later.
 */
export function isLasting(error: unknown): boolean {
  return lastingCodes.has(errnoOf(error instanceof EnxameError ? error.cause : error) ?? '');
}

/** Returns true if the connection was established but no response arrived. */
export function isSilence(error: unknown): boolean {
  return errnoOf(error instanceof EnxameError ? error.cause : error) === 'UND_ERR_HEADERS_TIMEOUT';
}

/** Capitalizes a method as Go's errors do: `Get`. */
export function verbOf(method: string): string {
  return `${method.slice(0, 1)}${method.slice(1).toLowerCase()}`;
}

function connectReason(code: string, { host, hostname }: URL): string | undefined {
  const reasons: Record<string, string> = {
    ENOTFOUND: `dial tcp: lookup ${hostname}: no such host`,
    EAI_AGAIN: `dial tcp: lookup ${hostname}: Temporary failure in name resolution`,
    ECONNREFUSED: `dial tcp ${host}: connect: connection refused`,
    EHOSTUNREACH: `dial tcp ${host}: connect: no route to host`,
    ENETUNREACH: `dial tcp ${host}: connect: network is unreachable`,
    UND_ERR_CONNECT_TIMEOUT: `dial tcp ${host}: i/o timeout`,
  };
  return reasons[code];
}

const reasons: Readonly<Record<string, string>> = {
  ECONNRESET: 'read: connection reset by peer',
  UND_ERR_HEADERS_TIMEOUT: 'timeout awaiting response headers',
  UND_ERR_BODY_TIMEOUT: 'timeout awaiting response body',
  UND_ERR_SOCKET: 'unexpected EOF',
  UND_ERR_HEADERS_OVERFLOW: 'server response headers exceeded 10485760 bytes; aborted',
};

function certificateReason(code: string, words: string, { hostname }: URL): string | undefined {
  const names = /^.*altnames: (.*)$/s.exec(words)?.[1];
  const otherNames = names && `certificate is valid for ${names}, not ${hostname}`;
  const reason = certificateReasons[code] ?? otherNames;
  return reason && `tls: failed to verify certificate: x509: ${reason}`;
}

/** `url` appears in the message. `proxy` is the proxy that was used, which may be what failed. */
export function transportError(method: string, url: string, error: unknown, proxy?: URL): EnxameError {
  const words = error instanceof Error ? error.message.trim() : String(error);
  const code = errnoOf(error) ?? '';
  const refusal = proxy && refusalOf(proxy, words);
  const atProxy = proxy && connectReason(code, proxy);
  const reason =
    refusal ??
    (atProxy && `proxyconnect tcp: ${atProxy}`) ??
    connectReason(code, new URL(url)) ??
    certificateReason(code, words, new URL(url)) ??
    (/wrong version number|packet length too long/.test(words)
      ? 'http: server gave HTTP response to HTTPS client'
      : reasons[code]);
  return new EnxameError('unavailable', `${verbOf(method)} "${url}": ${reason ?? words}`, {
    cause: reason === undefined ? error : new NoAnswer(refusal === undefined ? code : proxyRefusal),
  });
}

/** Recognizes undici's message for an error response from the proxy itself, and rewords it. */
function refusalOf(proxy: URL, words: string): string | undefined {
  const status = /^Proxy (?:response|Authentication Required) \((\d{3})\)/.exec(words)?.[1];
  if (status === undefined) return undefined;
  const name = withoutCredentials(proxy.href).replace(/\/$/, '');
  if (status !== '407') return `the proxy ${name} refuses the connection with status ${status}`;
  const why =
    proxy.username === '' ? 'requires a user name and password' : 'rejected the user name or password';
  return `Proxy Authentication Required: the proxy ${name} ${why}`;
}
