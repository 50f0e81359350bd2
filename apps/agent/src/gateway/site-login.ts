/** Judges a request to a site with a login. `libs/gateway/src/login.ts` describes the cookie. */
import {
  principalsOf,
  siteCookie,
  siteCookieHeader,
  siteLoginPath,
  ticketAlgorithm,
  ticketParameter,
  type Login,
  type Question,
  type TicketClaims,
  type Verdict,
} from '#libs/gateway';
import { hash, randomBytes } from 'node:crypto';

type Check = Pick<Extract<Question, { kind: 'check' }>, 'method' | 'target' | 'headers'>;

const secretPattern = /^[\w-]{22}$/;
const returned = new RegExp(`^(.*)[?&]${ticketParameter}=([\\w.-]+)$`, 's');

export async function judgeVisitor(
  { allowed, issuer }: Login,
  { method, target, headers }: Check,
): Promise<Verdict> {
  if (issuer === undefined)
    return refusal(503, 'This site needs a login, and the cluster has no provider for it.');
  const header = (name: string): string => headers.findLast(([each]) => each === name)?.[1] ?? '';
  const [host, cookie] = [
    header('host')
      .toLowerCase()
      .replace(/\.?(:\d+)?$/, ''),
    header(siteCookieHeader),
  ];
  const origin = `https://${host}`;
  if (!/^(https|wss)$/.test(header('x-forwarded-proto'))) return redirect(origin + target);
  const [sent = '', , , , kept = ''] = cookie.split('~');
  const secret = secretPattern.test(sent) ? sent : randomBytes(16).toString('base64url');
  const browser = hash('sha256', secret, 'base64url');
  const verified = async (ticket: string): Promise<TicketClaims | undefined> => {
    const { jwtVerify } = await import('jose');
    const options = { audience: host, algorithms: [ticketAlgorithm] };
    const claims = (
      await jwtVerify<TicketClaims>(ticket, JSON.parse(issuer.publicKey) as object, options).catch(
        () => undefined,
      )
    )?.payload;
    return claims?.browser === browser ? claims : undefined;
  };

  const [, original, ticket] = returned.exec(target) ?? [];
  if (ticket !== undefined) {
    const claims = await verified(ticket);
    // Refuse a bad ticket instead of redirecting to the login, which would loop in a browser that refuses cookies.
    return claims
      ? redirect(origin + original, cookieOf(secret, claims, ticket))
      : refusal(
          403,
          'This login has expired, or began in another browser. Allow cookies, and open the site again.',
        );
  }
  const claims = await verified(kept);
  if (claims && cookie === cookieOf(secret, claims, kept))
    return principalsOf(claims).some((each) => allowed.includes(each))
      ? { isAllowed: true }
      : // Reset the cookie, so that the next visit logs in again and gets the user's current groups.
        refusal(403, `${claims.sub} may not visit this site.`, secret);
  if (method !== 'GET' || !header('accept').includes('text/html'))
    return refusal(401, 'This site needs a login.');
  const query = new URLSearchParams({ to: origin + target, browser });
  return redirect(`https://${issuer.host}${siteLoginPath}?${query}`, secret);
}

function cookieOf(secret: string, { exp, sub, groups }: TicketClaims, ticket: string): string {
  const escaped = (text: string): string => encodeURIComponent(text).replaceAll('~', '%7E');
  return [secret, exp, escaped(sub), escaped(groups.join()), ticket].join('~');
}

function headersFor(cookie: string | undefined): [string, string][] {
  const attributes = 'Path=/; Max-Age=43200; Secure; HttpOnly; SameSite=Lax';
  return [
    ['cache-control', 'no-store'],
    ...(cookie === undefined
      ? []
      : [['set-cookie', `${siteCookie}=${cookie}; ${attributes}`] satisfies [string, string]]),
  ];
}

function redirect(location: string, cookie?: string): Verdict {
  return { isAllowed: false, status: 302, headers: [['location', location], ...headersFor(cookie)] };
}

function refusal(status: number, text: string, cookie?: string): Verdict {
  const headers: [string, string][] = [
    ['content-type', 'text/plain; charset=utf-8'],
    ['x-content-type-options', 'nosniff'],
    ...headersFor(cookie),
  ];
  return { isAllowed: false, status, headers, body: Buffer.from(`${text}\n`) };
}
