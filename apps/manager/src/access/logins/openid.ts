/** Talks to OpenID providers. `openid-client` and `jose` do the protocol, and are loaded at the first login. */
import { readBytes, sendOutside } from '#libs/http';
import { describeError, EnxameError } from '#libs/model';
import type { ClientAuth, Configuration } from 'openid-client';
import type { Issuer, ProviderSettings } from './login-tables.js';

export const callbackPath = '/login/callback';
const timeoutSeconds = 10;
const answerBytesMax = 2 ** 20;

export interface Attempt {
  state: string;
  nonce: string;
  verifier: string;
}

interface FetchOptions {
  method: string;
  headers: Record<string, string> | Headers;
  body?: unknown;
  signal?: AbortSignal;
}

/** A `fetch` that uses the node's proxy settings and the issuer's CA. */
export const fetchFor =
  ({ caPem: ca }: Issuer) =>
  async (url: string, { method, headers, body, signal }: FetchOptions): Promise<Response> => {
    if (!url.startsWith('https://')) throw new Error(`${url} is not an https:// URL`);
    const text = body ? String(body) : undefined;
    const sent = {
      ...Object.fromEntries(new Headers(headers)),
      ...(text && { 'content-length': Buffer.byteLength(text) }),
    };
    const response = await sendOutside(new URL(url), { method, headers: sent, body: text, signal, ca });
    const bytes = await readBytes(response, answerBytesMax);
    const received = Object.entries(response.headersDistinct).map(([name, values = []]): [string, string] => [
      name,
      values.join(', '),
    ]);
    return new Response(bytes?.length ? new Uint8Array(bytes) : null, {
      status: response.statusCode,
      headers: received,
    });
  };

export async function discover(settings: Issuer & Partial<ProviderSettings>): Promise<Configuration> {
  const client = await import('openid-client');
  const { issuer, clientId = 'enxame', clientSecret } = settings;
  const options = {
    [client.customFetch]: fetchFor(settings),
    timeout: timeoutSeconds,
    execute: [client.enableNonRepudiationChecks],
  };
  const authenticate: ClientAuth = (server, own, body, headers) => {
    if (clientSecret === undefined) return client.None()(server, own, body, headers);
    if (server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') === false)
      return client.ClientSecretPost(clientSecret)(server, own, body, headers);
    // Build the header here, because the library also escapes `-`, `_` and `.`, and some providers do not decode them.
    headers.set('authorization', `Basic ${btoa([clientId, clientSecret].map(encodeURIComponent).join(':'))}`);
  };
  return client
    .discovery(new URL(issuer), clientId, undefined, authenticate, options)
    .catch((cause: unknown) => {
      throw new EnxameError('unavailable', `cannot read the settings of ${issuer}: ${reasonOf(cause)}`);
    });
}

export async function beginLogin(
  config: Configuration,
  { host, scope }: ProviderSettings,
): Promise<{ url: URL; attempt: Attempt }> {
  const client = await import('openid-client');
  const attempt = {
    state: client.randomState(),
    nonce: client.randomNonce(),
    verifier: client.randomPKCECodeVerifier(),
  };
  const hasGroups = config.serverMetadata().scopes_supported?.includes('groups');
  const url = client.buildAuthorizationUrl(config, {
    redirect_uri: `https://${host}${callbackPath}`,
    scope: scope ?? `openid email profile${hasGroups ? ' groups' : ''}`,
    state: attempt.state,
    nonce: attempt.nonce,
    code_challenge: await client.calculatePKCECodeChallenge(attempt.verifier),
    code_challenge_method: 'S256',
  });
  return { url, attempt };
}

/** Returns the person's verified claims. The provider's keys are read afresh, so a rotated key works at once. */
export async function finishLogin(
  settings: ProviderSettings,
  { state, nonce, verifier }: Attempt,
  query: URLSearchParams,
): Promise<Record<string, unknown>> {
  const [client, config] = await Promise.all([import('openid-client'), discover(settings)]);
  try {
    const url = new URL(`https://${settings.host}${callbackPath}?${query}`);
    const tokens = await client.authorizationCodeGrant(config, url, {
      expectedState: state,
      expectedNonce: nonce,
      pkceCodeVerifier: verifier,
    });
    const claims = tokens.claims()!;
    const isWhole =
      ('email' in claims && settings.groupsClaim in claims) || !config.serverMetadata().userinfo_endpoint;
    if (isWhole) return claims;
    const info = await client.fetchUserInfo(config, tokens.access_token, claims.sub);
    // An address counts as verified only by the flag that came with it.
    const { email, email_verified } = 'email' in info ? info : claims;
    return { ...info, ...claims, email, email_verified };
  } catch (cause) {
    throw new EnxameError('unauthorized', `the provider has not confirmed this login: ${reasonOf(cause)}`);
  }
}

function reasonOf(error: unknown): string {
  const { error: code, error_description: text } = error as { error?: unknown; error_description?: unknown };
  return typeof code === 'string' ? [code, text].filter(Boolean).join(': ') : describeError(error);
}
