/**
 * A login link is a row of the token table that no request can use yet. Opening the link turns the row into an ordinary
 * token, so roles, expiry, `enxame token rm` and the audit log apply to dashboard sessions as they are.
 */
import { EnxameError, isEnxameError } from '#libs/model';
import { apiTokenSecretBytes, createApiToken, hashApiToken } from '#libs/pki';
import { Inject, Injectable } from '@nestjs/common';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import type { Role } from '../api/routing/index.js';
import { requireCluster } from '../swarm/swarm.presenter.js';
import { isExpired, tokenTable, type Token } from '../tokens/token-table.js';

export const linkLifeMs = 10 * 60_000;
export const sessionLifeMs = 12 * 3_600_000;
const codeBytes = 16;

/** No token's hash has this prefix, so even an older manager does not accept a link as a token. */
const hashOfLink = (code: string): string => `link:${hashApiToken(code)}`;

@Injectable()
export class Sessions {
  constructor(@Inject(dependenciesToken) private readonly deps: ApiDependencies) {}

  async createLink(role: Role): Promise<{ name: string; code: string; expiresAtMs: number }> {
    const id = this.deps.newId<never>();
    const name = `dashboard-${String(id).slice(-8)}`;
    const code = Buffer.from(this.deps.randomBytes(codeBytes)).toString('hex');
    const expiresAtMs = this.deps.clock.nowMs() + linkLifeMs;
    await this.deps.store.propose([
      tokenTable.put({ id, name, role, hash: hashOfLink(code), expiresAtMs, isSession: true }),
    ]);
    return { name, code, expiresAtMs };
  }

  /** Returns the session's token. Of two requests with the same code, on any managers, only one succeeds. */
  async redeem(code: string): Promise<string> {
    const { leadership, clock, randomBytes } = this.deps;
    await leadership.current();
    const view = this.deps.store.view();
    const link = tokenTable.find(view, 'hash', hashOfLink(code));
    if (link === undefined || isExpired(link, clock.nowMs())) throw usedLink();
    const secret = createApiToken(
      requireCluster(view).rootCa.certificatePem,
      randomBytes(apiTokenSecretBytes),
    );
    const fields = { hash: hashApiToken(secret), expiresAtMs: clock.nowMs() + sessionLifeMs };
    await this.deps.store.propose([tokenTable.patch(link, fields)]).catch((error: unknown) => {
      throw isEnxameError(error) && error.code === 'version-mismatch' ? usedLink() : error;
    });
    return secret;
  }

  /** Deletes a session's token. A token that the user pasted into the login form stays valid. */
  async end(token: Readonly<Token>): Promise<void> {
    if (token.isSession) await this.deps.store.propose([tokenTable.delete(token.id)]);
  }
}

function usedLink(): EnxameError {
  return new EnxameError(
    'unauthorized',
    'this login link was already used or has expired: run "enxame dashboard" for a new one',
  );
}
