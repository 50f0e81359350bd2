/**
 * A login link is a row of the token table that no request can use yet. Opening the link turns the row into an ordinary
 * token, so roles, expiry, `enxame token rm` and the audit log apply to dashboard sessions as they are.
 */
import { EnxameError, isEnxameError, type Change, type ClusterStore, type IdSource } from '#libs/model';
import { apiTokenSecretBytes, createApiToken, hashApiToken } from '#libs/pki';
import { Inject, Injectable } from '@nestjs/common';
import {
  clockToken,
  idSourceToken,
  leadershipToken,
  randomToken,
  storeToken,
  type Leadership,
  type RandomBytes,
} from '../../api/edge/providers.js';
import { loginMark } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { isExpired, tokenTable, type Token } from '../tokens/token-table.js';

export const linkLifeMs = 10 * 60_000;
export const sessionLifeMs = 12 * 3_600_000;
const codeBytes = 16;

/** No token's hash has this prefix, so a link is never accepted as a token. */
const hashOfLink = (code: string): string => `link:${hashApiToken(code)}`;

const hashOfLaptop = (code: string): string => `laptop:${hashApiToken(code)}`;

/** `owner` is the person or the trust rule, for a login through a provider. */
type Holder = Pick<Token, 'role' | 'stacks' | 'grantedBy'> & { owner?: string };

@Injectable()
export class Sessions {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(leadershipToken) private readonly leadership: Leadership,
  ) {}

  /** With `laptopCode`, only the laptop that has made that code can use the link. */
  async createLink(
    holder: Holder,
    laptopCode?: string,
  ): Promise<{ name: string; code: string; expiresAtMs: number }> {
    const code = Buffer.from(this.randomBytes(codeBytes)).toString('hex');
    const row = this.#rowOf(holder, laptopCode ? hashOfLaptop(laptopCode) : hashOfLink(code), linkLifeMs);
    await this.store.propose([tokenTable.put(row)]);
    return { name: row.name, code, expiresAtMs: row.expiresAtMs };
  }

  /** Returns a new token. `changes` are made in the same transaction. */
  async issue({ lifeMs, ...holder }: Holder & { lifeMs: number }, changes: Change[]): Promise<string> {
    const secret = this.#newSecret();
    await this.store.propose([...changes, tokenTable.put(this.#rowOf(holder, hashApiToken(secret), lifeMs))]);
    return secret;
  }

  /** Returns the session's token. Of two requests with the same code, on any managers, only one succeeds. */
  async redeem(code: string): Promise<string> {
    await this.leadership.current();
    return (await this.#redeem(hashOfLink(code))) ?? Promise.reject(usedLink());
  }

  /** Undefined until somebody has entered the code, and logged in. */
  redeemForLaptop(code: string): Promise<string | undefined> {
    return this.#redeem(hashOfLaptop(code));
  }

  async #redeem(hash: string): Promise<string | undefined> {
    const nowMs = this.clock.nowMs();
    const link = tokenTable.find(this.store.view(), 'hash', hash);
    if (link === undefined || isExpired(link, nowMs)) return undefined;
    const secret = this.#newSecret();
    const fields = { hash: hashApiToken(secret), expiresAtMs: nowMs + sessionLifeMs };
    await this.store.propose([tokenTable.patch(link, fields)]).catch((error: unknown) => {
      throw isEnxameError(error) && error.code === 'version-mismatch' ? usedLink() : error;
    });
    return secret;
  }

  #newSecret(): string {
    return createApiToken(
      requireCluster(this.store.view()).rootCa.certificatePem,
      this.randomBytes(apiTokenSecretBytes),
    );
  }

  #rowOf({ owner, ...rights }: Holder, hash: string, lifeMs: number) {
    const id = this.newId<never>();
    const name = `${owner === undefined ? 'dashboard-' : owner + loginMark}${String(id).slice(-8)}`;
    return { id, name, ...rights, hash, expiresAtMs: this.clock.nowMs() + lifeMs, isSession: true as const };
  }

  /** Deletes a session's token. A token that the user pasted into the login form stays valid. */
  async end(token: Readonly<Token>): Promise<void> {
    if (token.isSession) await this.store.propose([tokenTable.delete(token.id)]);
  }
}

function usedLink(): EnxameError {
  return new EnxameError(
    'unauthorized',
    'this login link was already used or has expired: run "enxame dashboard" for a new one',
  );
}
