/** The routes under /login on the HTTPS port. They need no token, because they are how one gets a token. */
import { caFingerprint, laptopCodeOf, loginPaths, type LoginInfo } from '#libs/pki';
import { readJson, responseOf, validateBody, type Exchange } from '#libs/docker-api';
import { siteLoginPath } from '#libs/gateway';
import { EnxameError, errorCatalogue, invalidArgument, isEnxameError, type ClusterStore } from '#libs/model';

import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { text } from 'node:stream/consumers';
import { leadershipToken, storeToken, type Leadership } from '../../api/edge/providers.js';
import { Field } from '../../api/routing/index.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { requireOwnOrigin } from '../dashboard/browser-gate.js';
import { Sessions } from '../dashboard/sessions.js';
import { TokenGate } from '../tokens/https/token-gate.js';
import { audienceOf, JobLogins } from './job-logins.js';
import { codeForm, sendPage, sentence } from './login-pages.js';
import { providerOf, type LoginProvider } from './login-tables.js';
import { callbackPath } from './openid.js';
import { PersonLogins, type Step } from './person-logins.js';

const bodyBytesMax = 16_384;

class ExchangeDto {
  @Field('string', { optional: true }) jobToken?: string;
  /** What a laptop has derived its code from. */
  @Field('string', { optional: true }) secret?: string;
}

@Injectable()
export class LoginGate implements OnModuleInit {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(TokenGate) private readonly gate: TokenGate,
    @Inject(Sessions) private readonly sessions: Sessions,
    @Inject(JobLogins) private readonly jobs: JobLogins,
    @Inject(PersonLogins) private readonly people: PersonLogins,
  ) {}

  onModuleInit(): void {
    this.gate.intercept(async (exchange) => {
      if (!exchange.path.startsWith('/login/')) return false;
      await this.#answer(exchange);
      return true;
    });
  }

  async #answer(exchange: Exchange): Promise<void> {
    const { request, response, path } = exchange;
    response.setHeader('Cache-Control', 'no-store');
    if (request.method === 'POST' && !(Number(request.headers['content-length']) <= bodyBytesMax))
      throw invalidArgument(
        `a login request must have a Content-Length header, and at most ${bodyBytesMax} bytes`,
      );
    if (path === loginPaths.info) return responseOf(exchange).json(200, this.#info());
    if (path === loginPaths.exchange && request.method === 'POST') return this.#exchange(exchange);
    await this.#answerBrowser(exchange).catch((error: unknown) => {
      if (!isEnxameError(error)) throw error;
      sendPage(response, errorCatalogue[error.code].http, 'You are not logged in', sentence(error.message));
    });
  }

  #info(): LoginInfo {
    const view = this.store.view();
    return {
      host: providerOf(view)?.host,
      audience: audienceOf(view),
      caFingerprint: caFingerprint(requireCluster(view).rootCa.certificatePem),
    };
  }

  async #exchange(exchange: Exchange): Promise<void> {
    const { jobToken, secret = '' } = validateBody(
      ExchangeDto,
      await readJson(exchange.body, exchange.request.headers['content-length']),
    );
    await this.leadership.current();
    const token =
      jobToken === undefined
        ? await this.sessions.redeemForLaptop(laptopCodeOf(secret))
        : await this.jobs.exchange(jobToken);
    responseOf(exchange).json(200, { token });
  }

  async #answerBrowser(exchange: Exchange): Promise<void> {
    const { request, response, path, query } = exchange;
    await this.leadership.current();
    const provider = providerOf(this.store.view());
    if (provider === undefined)
      throw new EnxameError(
        'not-found',
        'this cluster has no provider for logins: see "enxame sso enable --help"',
      );
    // Redirect to the host to which the provider returns, because the login's cookie must be set for that host.
    if (request.headers.host !== provider.host)
      return void response
        .writeHead(302, { Location: `https://${provider.host}${encodeURI(path)}?${query}` })
        .end();
    if (path === loginPaths.laptop && request.method === 'GET')
      return sendPage(response, 200, 'Log in on your computer', codeForm);
    const { location, cookie } = await this.#step(exchange, provider);
    response.setHeader('Set-Cookie', cookie);
    if (location !== undefined)
      response.writeHead(303, { Location: location, 'Referrer-Policy': 'no-referrer' }).end();
    else
      sendPage(
        response,
        200,
        'You are logged in',
        sentence('go back to your terminal. If it still waits, the code was mistyped'),
      );
  }

  async #step(exchange: Exchange, provider: Readonly<LoginProvider>): Promise<Step> {
    const { request, path, query, body } = exchange;
    if (path === callbackPath) return this.people.finish(provider, query, request.headers.cookie ?? '');
    if (path === loginPaths.dashboard) return this.people.begin(provider, { kind: 'dashboard' });
    if (path === siteLoginPath)
      return this.people.begin(provider, {
        kind: 'site',
        to: query.get('to') ?? '',
        browser: (query.get('browser') ?? '').slice(0, 43),
      });
    if (path !== loginPaths.laptop || request.method !== 'POST')
      throw new EnxameError('not-found', 'page not found');
    // The code must have been typed into our own form. Otherwise a stranger's link would log in the stranger's laptop.
    requireOwnOrigin(exchange);
    const code = (new URLSearchParams(await text(body)).get('code') ?? '')
      .toUpperCase()
      .replace(/[\s-]/g, '');
    if (!/^[A-Z\d]{12}$/.test(code))
      throw invalidArgument('a code has twelve letters and digits. Go back, and enter it again');
    return this.people.begin(provider, { kind: 'laptop', code });
  }
}
