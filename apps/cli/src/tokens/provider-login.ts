/** Gets an API token for `enxame login --sso` and `--oidc`. */
import { readText, sendOutside } from '#libs/http';
import { describeError } from '#libs/model';
import { laptopCodeOf, loginPaths, type LoginInfo } from '#libs/pki';
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { retryDuringOutage } from '../retry-outage.js';
import { UserError } from '../user-error.js';
import { trustedCa, type TrustOptions } from './server-trust.js';

const pollMs = 1_000;
const waitMsMax = 10 * 60_000;
const timeoutMs = 10_000;

export async function tokenFromProvider(
  host: string,
  options: TrustOptions & { oidc?: true },
): Promise<string> {
  const isPinned = options.ca !== undefined || options.fingerprint !== undefined;
  // Get the CA's fingerprint from the dashboard's host name, which can be trusted because it has a public certificate.
  const vouched = isPinned
    ? undefined
    : await getJson<LoginInfo>(new URL(`https://${new URL(host).hostname}${loginPaths.info}`)).catch(
        () => undefined,
      );
  const ca = await trustedCa(host, options, vouched?.caFingerprint);
  const api = apiClient({ host, tls: { ca, rejectUnauthorized: true } });
  const info = await api.json<LoginInfo>('GET', loginPaths.info);
  const exchange = async (body: object): Promise<string | undefined> =>
    (await retryDuringOutage(() => api.json<{ token?: string }>('POST', loginPaths.exchange, { body })))
      .token;
  if (options.oidc) return (await exchange({ jobToken: await jobTokenFor(info.audience) }))!;

  if (info.host === undefined)
    throw new UserError('this cluster has no provider for logins: see "enxame sso enable --help"');
  const secret = randomBytes(32).toString('base64url');
  console.log(
    `Open https://${info.host}${loginPaths.laptop} and enter this code: ${laptopCodeOf(secret).replace(/.{4}(?!$)/g, '$&-')}`,
  );
  for (const untilMs = performance.now() + waitMsMax; performance.now() < untilMs; await sleep(pollMs)) {
    const token = await exchange({ secret });
    if (token !== undefined) return token;
  }
  throw new UserError('nobody has logged in with the code within ten minutes');
}

async function jobTokenFor(audience: string): Promise<string> {
  const {
    ENXAME_OIDC_TOKEN: given,
    ACTIONS_ID_TOKEN_REQUEST_URL: address,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: bearer,
  } = process.env;
  if (given) return given.trim();
  if (!address || !bearer)
    throw new UserError(
      `this job has no token of its own. On GitHub, give it the permission "id-token: write". Elsewhere, put a token with the audience ${audience} into ENXAME_OIDC_TOKEN`,
    );
  const url = new URL(address);
  url.searchParams.set('audience', audience);
  const { value } = await getJson<{ value: string }>(url, { authorization: `Bearer ${bearer}` }).catch(
    (cause: unknown) => {
      throw new UserError(`cannot get the job's token from GitHub: ${describeError(cause)}`, { cause });
    },
  );
  return value;
}

async function getJson<Body>(url: URL, headers = {}): Promise<Body> {
  const response = await sendOutside(url, { headers, timeoutMs });
  const text = await readText(response, 65_536);
  if (response.statusCode !== 200) throw new Error(`status ${response.statusCode}`);
  return JSON.parse(text) as Body;
}
