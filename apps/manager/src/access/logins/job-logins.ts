/** Exchanges the signed token of a pipeline's job for an API token. */
import { describeError, EnxameError, errorCodeOf, type ClusterStore, type ClusterView } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import type { JWTVerifyGetKey } from 'jose';
import { hash } from 'node:crypto';
import { clockToken, storeToken } from '../../api/edge/providers.js';
import { requireCluster } from '../../objects/swarm/swarm.presenter.js';
import type { Clock } from '../../timing/clock.js';
import { Sessions } from '../dashboard/sessions.js';
import { trustRules, usedJobTokens, type Issuer, type TrustRule } from './login-tables.js';
import { discover, fetchFor } from './openid.js';
import { mismatchOf, rightsFrom } from './rights.js';

const jobLifeMs = 3_600_000;
const clockToleranceSeconds = 60;
/** After this long, an unknown key makes the issuer's keys be read again, and a failed discovery is repeated. */
const cooldownMs = 2_000;

export const audienceOf = (view: ClusterView): string => `enxame-${requireCluster(view).id}`;

const refusal = (reason: string): EnxameError =>
  new EnxameError('unauthorized', `the job's token is refused: ${reason}`);

@Injectable()
export class JobLogins {
  /** The issuers' keys, cached by rule, so that unauthenticated requests do not each cause a request to the issuer. */
  readonly #keys = new WeakMap<object, Promise<JWTVerifyGetKey>>();

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(Sessions) private readonly sessions: Sessions,
  ) {}

  async exchange(jwt: string): Promise<string> {
    const { decodeJwt } = await import('jose');
    const unverified = await Promise.resolve(jwt)
      .then(decodeJwt)
      .catch(() => Promise.reject(refusal('it is not a JWT')));
    const known = [...trustRules.rows(this.store.view()).all()].filter(
      ({ issuer }) => issuer === unverified.iss,
    );
    const matching = known.filter((rule) => mismatchOf(rule, unverified) === undefined);
    if (known.length === 0) throw refusal('no trust rule has its issuer');
    // Verify first, so that a refusal tells strangers nothing about the rules. Each rule trusts its own CA.
    for (const rule of matching.length > 0 ? matching : known.slice(0, 1)) await this.#verify(jwt, rule);
    const rights = rightsFrom(matching);
    if (rights === undefined) {
      const shown = [
        'repository_id',
        'project_id',
        'ref',
        'ref_path',
        'event_name',
        'pipeline_source',
        'sub',
      ].filter((name) => name in unverified);
      throw refusal(
        `no trust rule matches ${shown.map((name) => `${name}=${String(unverified[name])}`).join(', ')}`,
      );
    }
    // Only the signed part identifies a token, because a signature can be written in several ways.
    const id = hash('sha256', jwt.slice(0, jwt.lastIndexOf('.')));
    const used = usedJobTokens.put({
      id,
      expiresAtMs: (unverified.exp! + 2 * clockToleranceSeconds) * 1_000,
    });
    if (matching.some((rule) => trustRules.rows(this.store.view()).get(rule.id)?.version !== rule.version))
      throw refusal('its trust rule has just changed');
    return this.sessions
      .issue({ ...rights, owner: `job:${rights.grantedBy[0]}`, lifeMs: jobLifeMs }, [used])
      .catch((error: unknown) => {
        throw errorCodeOf(error) === 'conflict' ? refusal('it has been used already') : error;
      });
  }

  async #verify(jwt: string, rule: Readonly<TrustRule>): Promise<void> {
    const [{ jwtVerify }, keys] = await Promise.all([import('jose'), this.#keysOf(rule)]);
    const audience = audienceOf(this.store.view());
    const options = {
      issuer: rule.issuer,
      audience,
      requiredClaims: ['exp'],
      clockTolerance: clockToleranceSeconds,
      currentDate: new Date(this.clock.nowMs()),
    };
    await jwtVerify(jwt, keys, options).catch((error: unknown) => {
      throw refusal(
        (error as { claim?: string }).claim === 'aud'
          ? `its audience must be ${audience}`
          : describeError(error),
      );
    });
  }

  #keysOf(rule: Issuer): Promise<JWTVerifyGetKey> {
    const read = async (): Promise<JWTVerifyGetKey> => {
      const [{ createRemoteJWKSet, customFetch }, config] = await Promise.all([
        import('jose'),
        discover(rule),
      ]);
      return createRemoteJWKSet(new URL(config.serverMetadata().jwks_uri!), {
        [customFetch]: fetchFor(rule),
        cooldownDuration: cooldownMs,
      });
    };
    if (!this.#keys.has(rule)) {
      const keys = read();
      keys.catch(() => setTimeout(() => this.#keys.delete(rule), cooldownMs).unref());
      this.#keys.set(rule, keys);
    }
    return this.#keys.get(rule)!;
  }
}
