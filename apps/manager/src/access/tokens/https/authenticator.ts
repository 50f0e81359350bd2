/** Finds the token of a request, and closes the request's connection when that token stops being valid. */
import type { Exchange } from '#libs/docker-api';
import { throttled, type Log } from '#libs/log';
import { EnxameError, type ClusterStore } from '#libs/model';
import { hashApiToken, parseApiToken, tokenInCertificate } from '#libs/pki';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { TLSSocket } from 'node:tls';
import {
  clockToken,
  leadershipToken,
  logToken,
  storeToken,
  type Leadership,
} from '../../../api/edge/providers.js';
import type { Clock } from '../../../timing/clock.js';
import { isExpired, tokenTable, type Token } from '../token-table.js';
import { SlowDown } from './slow-down.js';

/** The store is polled, not watched: watchers are not told about expiry, or about a snapshot from the leader. */
const checkIntervalMs = 200;
/** Longer than an election. A manager that is cut off for longer cannot know which tokens were removed. */
const withoutQuorumMsMax = 5_000;

@Injectable()
export class Authenticator {
  readonly #slowDown = new SlowDown();
  /** Token ids of the requests in progress. */
  readonly #open = new Map<Exchange, string>();
  readonly #warn: Log;
  #timer: NodeJS.Timeout | undefined;
  #isConfirming = false;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    this.#warn = throttled(log);
  }

  /** Throws `unauthorized`. Waits for the store to catch up first, so a removed token never passes. */
  async authenticate(exchange: Exchange, address: string): Promise<Readonly<Token>> {
    const secret = secretOf(exchange);
    if (secret === undefined)
      throw unauthorized(
        exchange,
        'an API token is required: run "enxame login", or send "Authorization: Bearer TOKEN"',
      );
    if (parseApiToken(secret) !== undefined) await this.leadership.current();
    const token = tokenTable.find(this.store.view(), 'hash', hashApiToken(secret));
    if (token === undefined) {
      this.#warn('warn', 'refused an invalid API token', { address });
      await sleep(this.#slowDown.failed(address, this.clock.nowMs()), undefined, { ref: false });
      throw unauthorized(
        exchange,
        'the API token is not valid: it is mistyped, was removed or is for another cluster',
      );
    }
    if (isExpired(token, this.clock.nowMs())) {
      const when = new Date(token.expiresAtMs ?? 0).toISOString();
      throw unauthorized(exchange, `the API token ${token.name} expired at ${when}: create a new one`);
    }
    this.#track(exchange, token.id);
    return token;
  }

  #track(exchange: Exchange, tokenId: string): void {
    if (exchange.signal.aborted) return;
    const forget = (): void => void this.#open.delete(exchange);
    this.#open.set(exchange, tokenId);
    exchange.response.once('finish', forget);
    exchange.signal.addEventListener('abort', forget, { once: true });
    this.#timer ??= setInterval(() => this.#check(), checkIntervalMs).unref();
  }

  #check(): void {
    if (this.#open.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    const tokens = tokenTable.rows(this.store.view());
    for (const [exchange, id] of this.#open) {
      const token = tokens.get(id);
      if (token === undefined || isExpired(token, this.clock.nowMs())) this.#close(exchange);
    }
    if (!this.#isConfirming) void this.#confirmQuorum();
  }

  async #confirmQuorum(): Promise<void> {
    this.#isConfirming = true;
    try {
      await this.leadership.current(withoutQuorumMsMax);
    } catch (error) {
      this.#warn('warn', 'closing the open requests of tokens, because the quorum cannot be confirmed', {
        requests: this.#open.size,
        error,
      });
      for (const exchange of this.#open.keys()) this.#close(exchange);
    } finally {
      this.#isConfirming = false;
    }
  }

  #close(exchange: Exchange): void {
    this.#open.delete(exchange);
    exchange.request.socket.destroy();
  }
}

/**
 * Returns the token from the Authorization header, or else from the client certificate that `enxame login` put into a
 * Docker context.
 */
function secretOf({ request }: Exchange): string | undefined {
  const { authorization } = request.headers;
  if (authorization !== undefined) return /^Bearer +(\S+)$/i.exec(authorization)?.[1];
  if (!(request.socket instanceof TLSSocket)) return undefined;
  return tokenInCertificate(request.socket.getPeerX509Certificate()?.subjectAltName);
}

function unauthorized({ response }: Exchange, message: string): EnxameError {
  response.setHeader('WWW-Authenticate', 'Bearer');
  return new EnxameError('unauthorized', message);
}
