/**
 * Logs a person in through the provider, for the dashboard, a laptop or a site. The state of a login in progress is in
 * an encrypted cookie, so any manager can finish it, and an unauthenticated request stores nothing.
 */
import { principalsOf, ticketAlgorithm, ticketParameter, type TicketClaims } from '#libs/gateway';
import { EnxameError, invalidArgument, settingsOf, type ClusterStore, type ClusterView } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import type { Configuration } from 'openid-client';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { dashboardPath } from '../dashboard/files.js';
import { linkLifeMs, sessionLifeMs, Sessions } from '../dashboard/sessions.js';
import { grants, providerOf, type LoginProvider } from './login-tables.js';
import { beginLogin, discover, finishLogin, type Attempt } from './openid.js';
import { personOf, rightsFrom, type Person } from './rights.js';

export type Purpose =
  | { kind: 'dashboard' }
  | { kind: 'laptop'; code: string }
  | { kind: 'site'; to: string; browser: string };

/** Without a `location`, the login has ended in the browser. */
export interface Step {
  location?: string;
  cookie: string;
}

const discoveryLifeMs = 5_000;
/** Browsers keep cookies of up to 4,096 bytes. */
const returnAddressLengthMax = 2_000;
const groupBytesMax = 1_000;

/** Each login has its own cookie, because several tabs may begin one at once. */
const cookieNameOf = (state: string): string => `__Host-enxame-${state.slice(0, 12)}`;
const cookieOf = (state: string, value: string, lifeMs: number): string =>
  `${cookieNameOf(state)}=${value}; Path=/; Max-Age=${lifeMs / 1_000}; Secure; HttpOnly; SameSite=Lax`;

@Injectable()
export class PersonLogins {
  #discovered: { version: number; atMs: number; config: Promise<Configuration> } | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(Sessions) private readonly sessions: Sessions,
  ) {}

  async begin(provider: Readonly<LoginProvider>, purpose: Purpose): Promise<Step> {
    if (purpose.kind === 'site') allowedAt(this.store.view(), purpose.to);
    const nowMs = performance.now();
    if (this.#discovered?.version !== provider.version || nowMs - this.#discovered.atMs > discoveryLifeMs)
      this.#discovered = { version: provider.version, atMs: nowMs, config: discover(provider) };
    const [{ EncryptJWT }, config] = await Promise.all([import('jose'), this.#discovered.config]);
    const { url, attempt } = await beginLogin(config, provider);
    const sealed = await new EncryptJWT({ attempt, purpose })
      .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
      .setExpirationTime(new Date(this.clock.nowMs() + linkLifeMs))
      .encrypt(Buffer.from(provider.cookieKey, 'base64url'));
    return { location: url.href, cookie: cookieOf(attempt.state, sealed, linkLifeMs) };
  }

  async finish(provider: Readonly<LoginProvider>, query: URLSearchParams, cookies: string): Promise<Step> {
    const { jwtDecrypt } = await import('jose');
    const prefix = `${cookieNameOf(query.get('state') ?? '')}=`;
    const sealed =
      cookies
        .split(/; */)
        .find((each) => each.startsWith(prefix))
        ?.slice(prefix.length) ?? '';
    const { payload } = await jwtDecrypt<{ attempt: Attempt; purpose: Purpose }>(
      sealed,
      Buffer.from(provider.cookieKey, 'base64url'),
      { currentDate: new Date(this.clock.nowMs()) },
    ).catch(() => {
      throw new EnxameError(
        'unauthorized',
        'this login has expired, was finished already, or began in another browser. Start again',
      );
    });
    const { attempt, purpose } = payload;
    const person = personOf(await finishLogin(provider, attempt, query), provider.groupsClaim);
    const view = this.store.view();
    if (providerOf(view)?.version !== provider.version)
      throw new EnxameError('unauthorized', 'the settings for logins have just changed. Start again');
    const cookie = cookieOf(attempt.state, '', 0);
    if (purpose.kind === 'site') return { cookie, location: await this.#returnTo(provider, purpose, person) };
    const rights = rightsFrom(principalsOf(person).flatMap((id) => grants.rows(view).get(id) ?? []));
    if (rights === undefined)
      throw new EnxameError(
        'forbidden',
        `no grant matches ${person.sub}${person.sub.startsWith('id:') ? ', who has no verified mail address,' : ''} or their groups (${person.groups.join(', ') || 'none'}). Ask an admin to run "enxame sso grant"`,
      );
    const { code } = await this.sessions.createLink(
      { ...rights, owner: person.sub },
      purpose.kind === 'laptop' ? purpose.code : undefined,
    );
    return purpose.kind === 'laptop' ? { cookie } : { cookie, location: `${dashboardPath}#login=${code}` };
  }

  async #returnTo(
    { privateKey }: Readonly<LoginProvider>,
    { to, browser }: { to: string; browser: string },
    person: Person,
  ): Promise<string> {
    const { SignJWT } = await import('jose');
    const allowed = allowedAt(this.store.view(), to);
    const isLong = encodeURIComponent(person.groups.join()).length > groupBytesMax;
    const claims: TicketClaims = {
      aud: new URL(to).hostname,
      sub: person.sub,
      groups: person.groups.filter((group) => !isLong || allowed.includes(`group:${group}`)),
      browser,
      exp: Math.floor((this.clock.nowMs() + sessionLifeMs) / 1_000),
    };
    const ticket = await new SignJWT({ ...claims })
      .setProtectedHeader({ alg: ticketAlgorithm })
      .sign(JSON.parse(privateKey) as object);
    const { origin, pathname, search } = new URL(to);
    return `${origin}${pathname}${search}${search === '' ? '?' : '&'}${ticketParameter}=${ticket}`;
  }
}

/** Returns whom the labels of that host name admit. Throws unless it is a site with a login, so no ticket goes anywhere else. */
function allowedAt(view: ClusterView, to: string): string[] {
  if (to.length > returnAddressLengthMax)
    throw invalidArgument("the address is too long for a login. Open the site's start page first");
  const url = URL.canParse(to) ? new URL(to) : undefined;
  const name = url?.protocol === 'https:' && url.port === '' ? url.hostname : '';
  const allowed = [...view.services.all()].flatMap(({ spec }) => {
    const { sites = [], login = [] } = settingsOf(spec).http;
    return name !== '' && sites.some(({ host }) => host === name || host === name.replace(/^[^.]+/, '*'))
      ? login
      : [];
  });
  if (allowed.length === 0)
    throw invalidArgument('the return address is not a site of this cluster that has a login');
  return allowed;
}
