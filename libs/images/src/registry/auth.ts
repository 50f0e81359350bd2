/** The registry token protocol (distribution spec, "Token Authentication") and HTTP basic authentication. */
import { EnxameError } from '#libs/model';
import { exchange, shown, type Answer } from '../outbound/exchange.js';
import type { RegistryAuth } from '../contract.js';
import type { Challenge } from './challenge.js';
import type { Endpoint } from './endpoint.js';
import { answerError } from './errors.js';
import { fieldsIn } from '../content/json.js';

/** Tokens from cloud providers list the user's permissions, and so can be large. */
const tokenBytesMax = 1024 * 1024;
const tokenTimeoutMs = 60_000;
const clientId = 'docker';

function basicHeader({ username = '', password = '' }: RegistryAuth): string {
  return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
}

export interface AuthorizeOptions {
  challenge: Challenge;
  endpoint: Endpoint;
  auth: RegistryAuth | undefined;
  repository: string;
  /** Overrides the scopes in the challenge. */
  scopes?: readonly string[] | undefined;
  /** Also request an identity token, which replaces the password from then on. */
  offline?: boolean | undefined;
  signal?: AbortSignal | undefined;
}

export interface Authorized {
  /** The Authorization header. */
  header: string;
  identityToken?: string | undefined;
}

/** Answers a challenge. Throws `unauthorized` if the required credentials are missing. */
export async function authorize(options: AuthorizeOptions): Promise<Authorized> {
  const { challenge, auth } = options;
  if (challenge.scheme === 'basic') {
    if (!auth?.username) throw new EnxameError('unauthorized', 'no basic auth credentials');
    return { header: basicHeader(auth) };
  }
  if (auth?.registrytoken) return { header: `Bearer ${auth.registrytoken}` };
  const { token, identityToken } = await fetchToken(options);
  return { header: `Bearer ${token}`, identityToken };
}

/** Upgrades http to https for the registry's own host, because a registry behind a TLS proxy may generate http URLs. */
export function keptSecure(url: URL, registry: URL): URL {
  if (registry.protocol !== 'https:' || url.protocol !== 'http:') return url;
  if (url.hostname !== registry.hostname) return url;
  const secure = new URL(url);
  secure.protocol = 'https:';
  secure.port = registry.port;
  return secure;
}

function realmOf({ challenge, endpoint }: AuthorizeOptions): URL {
  const realm = challenge.parameters['realm'] ?? '';
  if (!URL.canParse(realm, endpoint.baseUrl)) {
    throw new EnxameError(
      'unavailable',
      `the address of the registry's token service (realm) is not a valid URL: ${JSON.stringify(realm)}`,
    );
  }
  const url = keptSecure(new URL(realm, endpoint.baseUrl), new URL(endpoint.baseUrl));
  // Require HTTPS if the registry uses it, so that it cannot make us send a password in the clear.
  const allowed = endpoint.baseUrl.startsWith('https:') ? ['https:'] : ['https:', 'http:'];
  if (!allowed.includes(url.protocol)) {
    throw new EnxameError(
      'forbidden',
      `refusing to authenticate: the registry's token service ${url.origin} does not use HTTPS`,
    );
  }
  return url;
}

async function fetchToken(options: AuthorizeOptions): Promise<{ token: string; identityToken?: string }> {
  const { auth, challenge, endpoint, scopes, offline = false, signal, repository } = options;
  const { service = '', scope = '' } = challenge.parameters;
  // Like Docker, ignore a repository scope in the challenge, because some registries put a mere example there. Other
  // kinds of scope are used as given.
  const isRepository = scope === '' || scope.startsWith('repository:');
  const wanted = scopes ?? (isRepository ? [`repository:${endpoint.path}:pull`] : scope.split(/\s+/));
  const realm = realmOf(options);
  const headersTimeoutMs = Math.min(endpoint.headersTimeoutMs, tokenTimeoutMs);
  const common = { route: endpoint.route, headersTimeoutMs, bodyTimeoutMs: headersTimeoutMs, signal };
  let answer: Answer;
  if (auth?.identitytoken) {
    const form = new URLSearchParams({
      grant_type: 'refresh_token',
      refresh_token: auth.identitytoken,
      client_id: clientId,
      service,
      scope: wanted.join(' '),
      ...(offline ? { access_type: 'offline' } : {}),
    });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    const body = Buffer.from(form.toString());
    ({ answer } = await exchange({ ...common, method: 'POST', url: realm.href, headers, body: () => body }));
  } else {
    if (service !== '') realm.searchParams.set('service', service);
    for (const each of wanted) realm.searchParams.append('scope', each);
    if (offline) realm.searchParams.set('offline_token', 'true');
    if (offline) realm.searchParams.set('client_id', clientId);
    if (auth?.username) realm.searchParams.set('account', auth.username);
    const authorization = (url: URL): string | undefined =>
      auth?.username && url.host === realm.host && url.protocol === realm.protocol
        ? basicHeader(auth)
        : undefined;
    ({ answer } = await exchange({ ...common, method: 'GET', url: realm.href, authorization }));
  }
  const body = (await readBounded(answer.body, tokenBytesMax, 'the token response')).toString('utf8');
  if (answer.statusCode !== 200) {
    throw answerError({ status: answer.statusCode, body, repository, ownWords: true });
  }
  return tokenOf(body, shown(realm));
}

function tokenOf(body: string, from: string): { token: string; identityToken?: string } {
  let document: unknown;
  try {
    document = JSON.parse(body);
  } catch (error) {
    throw new EnxameError('unavailable', `the registry's token service ${from} did not answer with JSON`, {
      cause: error,
    });
  }
  const fields = fieldsIn(document);
  const token = fields['token'] || fields['access_token'];
  if (typeof token !== 'string' || !/^[\x21-\x7e]+$/.test(token)) {
    throw new EnxameError('unavailable', 'authorization server did not include a token in the response');
  }
  const identityToken = fields['refresh_token'];
  return { token, ...(typeof identityToken === 'string' ? { identityToken } : {}) };
}

/** Reads a whole body; throws `unavailable` and drops the rest when it is over the limit. */
export async function readBounded(
  body: AsyncIterable<Buffer>,
  bytesMax: number,
  what: string,
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of body) {
    length += chunk.length;
    // Leaving the loop destroys the body and with it the connection.
    if (length > bytesMax) throw new EnxameError('unavailable', `${what} is larger than ${bytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
