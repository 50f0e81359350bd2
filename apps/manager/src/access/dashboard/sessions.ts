/**
 * A login link is a row of the token table that no request can use yet. Opening the link turns the row into an ordinary
 * token, so roles, expiry, `enxame token rm` and the audit log apply to dashboard sessions as they are.
 */
import { EnxameError, isEnxameError, type ClusterStore, type IdSource } from '#libs/model';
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
import type { Role } from '../../api/routing/index.js';
import type { Clock } from '../../timing/clock.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import { isExpired, tokenTable, type Token } from '../tokens/token-table.js';

export const linkLifeMs = 10 * 60_000;
export const sessionLifeMs = 12 * 3_600_000;
const codeBytes = 16;

/** No token's hash has this prefix, so a link is never accepted as a token. */
const hashOfLink = (code: string): string => `link:${hashApiToken(code)}`;

@Injectable()
export class Sessions {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(randomToken) private readonly randomBytes: RandomBytes,
    @Inject(leadershipToken) private readonly leadership: Leadership,
  ) {}

  async createLink(role: Role): Promise<{ name: string; code: string; expiresAtMs: number }> {
    const id = this.newId<never>();
    const name = `dashboard-${String(id).slice(-8)}`;
    const code = Buffer.from(this.randomBytes(codeBytes)).toString('hex');
    const expiresAtMs = this.clock.nowMs() + linkLifeMs;
    await this.store.propose([
      tokenTable.put({ id, name, role, hash: hashOfLink(code), expiresAtMs, isSession: true }),
    ]);
    return { name, code, expiresAtMs };
  }

  /** Returns the session's token. Of two requests with the same code, on any managers, only one succeeds. */
  async redeem(code: string): Promise<string> {
    const { leadership, clock, randomBytes } = this;
    await leadership.current();
    const view = this.store.view();
    const link = tokenTable.find(view, 'hash', hashOfLink(code));
    if (link === undefined || isExpired(link, clock.nowMs())) throw usedLink();
    const secret = createApiToken(
      requireCluster(view).rootCa.certificatePem,
      randomBytes(apiTokenSecretBytes),
    );
    const fields = { hash: hashApiToken(secret), expiresAtMs: clock.nowMs() + sessionLifeMs };
    await this.store.propose([tokenTable.patch(link, fields)]).catch((error: unknown) => {
      throw isEnxameError(error) && error.code === 'version-mismatch' ? usedLink() : error;
    });
    return secret;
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
