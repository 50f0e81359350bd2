/**
 * Intercepts each request on the HTTPS port before the token gate. Serves the dashboard, and converts a browser session
 * to its token.
 */
import { livePath, sessionKeyHeader, sessionPath } from '#libs/api-client';
import { readJson, responseOf, validateBody, type Exchange } from '#libs/docker-api';
import { EnxameError, invalidArgument } from '#libs/model';
import { parseApiToken } from '#libs/pki';
import { Inject, Injectable, type OnModuleInit } from '@nestjs/common';
import { TLSSocket } from 'node:tls';
import { randomToken, type RandomBytes } from '../../api/edge/providers.js';
import { Field } from '../../api/routing/index.js';
import { TokenGate } from '../tokens/https/token-gate.js';
import { DashboardFiles } from './files.js';
import { LiveConnections } from './live-connections.js';
import { secretOfSession, sessionCookie } from './session-cookie.js';
import { Sessions } from './sessions.js';

/** Login requests are unauthenticated, so their size is limited. */
const loginBytesMax = 1_024;

class LoginDto {
  @Field('string', { optional: true }) code?: string;
  @Field('string', { optional: true }) token?: string;
}

@Injectable()
export class BrowserGate implements OnModuleInit {
  readonly #files: DashboardFiles;

  constructor(
    @Inject(TokenGate) private readonly gate: TokenGate,
    @Inject(Sessions) private readonly sessions: Sessions,
    @Inject(LiveConnections) private readonly live: LiveConnections,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
  ) {
    this.#files = new DashboardFiles(randomBytes);
  }

  onModuleInit(): void {
    this.gate.intercept((exchange) => this.#answer(exchange));
  }

  /** Returns false if the API should handle the request. */
  async #answer(exchange: Exchange): Promise<boolean> {
    if (await this.#files.answer(exchange)) return true;
    // A login through the provider needs its own cookies.
    if (exchange.path.startsWith('/login/')) return false;
    this.#useSession(exchange);
    const { request, path, upgrade } = exchange;
    if (path === sessionPath && request.method === 'POST') await this.#logIn(exchange);
    else if (path === sessionPath && request.method === 'DELETE') await this.#logOut(exchange);
    else if (path === livePath && upgrade) {
      const { authorization = '' } = request.headers;
      await this.gate.authenticate(exchange);
      this.live.open(exchange, authorization);
    } else return false;
    return true;
  }

  #useSession(exchange: Exchange): void {
    const { headers, method } = exchange.request;
    const secret = secretOfSession(headers);
    // Strip the session's credentials, because the request may be forwarded to other nodes.
    delete headers.cookie;
    delete headers[sessionKeyHeader];
    if (secret === undefined) return;
    if (exchange.upgrade || method !== 'GET') requireOwnOrigin(exchange);
    headers.authorization = `Bearer ${secret}`;
    exchange.response.setHeader('Cache-Control', 'no-store');
  }

  async #logIn(exchange: Exchange): Promise<void> {
    requireOwnOrigin(exchange);
    const { headers, socket } = exchange.request;
    if (!(Number(headers['content-length']) <= loginBytesMax))
      throw invalidArgument(
        `a login request must have a Content-Length header, and its body must be at most ${loginBytesMax} bytes`,
      );
    const { code, token = '' } = validateBody(
      LoginDto,
      await readJson(exchange.body, headers['content-length']),
    );
    const secret = code === undefined ? token.trim() : await this.sessions.redeem(code);
    if (parseApiToken(secret) === undefined)
      throw invalidArgument('this is not an API token: it must start with ENXTKN-1- and be copied in full');
    headers.authorization = `Bearer ${secret}`;
    await this.gate.authenticate(exchange);
    const key = this.randomBytes(secret.length);
    responseOf(exchange).json(
      200,
      { key: Buffer.from(key).toString('base64url') },
      { 'Set-Cookie': sessionCookie(headers, socket instanceof TLSSocket, { secret, key }) },
    );
  }

  async #logOut(exchange: Exchange): Promise<void> {
    const { headers, socket } = exchange.request;
    const { token } = await this.gate.authenticate(exchange);
    await this.sessions.end(token);
    responseOf(exchange).empty(204, { 'Set-Cookie': sessionCookie(headers, socket instanceof TLSSocket) });
  }
}

/**
 * Throws unless the request comes from this origin. A SameSite cookie is also sent from other ports and sibling hosts.
 */
export function requireOwnOrigin({ request }: Exchange): void {
  const { origin = '', host } = request.headers;
  if (URL.canParse(origin) && new URL(origin).host === host) return;
  throw new EnxameError(
    'forbidden',
    `permission denied: the request comes from ${origin || 'an unknown origin'}, not from the dashboard at ${host}. If you use a proxy, it must pass the Host header unchanged`,
  );
}
