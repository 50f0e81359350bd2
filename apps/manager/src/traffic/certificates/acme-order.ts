/**
 * One attempt to get a name's certificate. An order that the gateways answer is stored, with its challenge, before the
 * CA validates it, so that a new leader can continue it.
 */
import {
  AcmeError,
  orderWithLego,
  type AcmeAuthorization,
  type AcmeClient,
  type AcmeOrder,
} from '#libs/acme';
import { describeError, type Challenge, type ClusterStore, type Draft, type IdSource } from '#libs/model';
import {
  coversName,
  createCertificateRequest,
  createChallengeCertificate,
  readSiteCertificate,
  renewalIdOf,
  type SiteCertificate,
} from '#libs/pki';
import { join } from 'node:path';
import type { Clock } from '../../timing/clock.js';
import { boundedRenewal, challengeTypesFor, retryDelayMs } from './acme-schedule.js';
import { twoThirdsOf } from './certificate-plan.js';
import {
  certificateTable,
  orderTable,
  type AcmeSettings,
  type Certificate,
  type ChallengeType,
  type Order,
} from './certificate-tables.js';
import { gatewaysToAwait, untilAnswered } from './preflight.js';

export interface OrderContext {
  store: ClusterStore;
  clock: Clock;
  newId: IdSource;
  settings: Readonly<AcmeSettings>;
  client: AcmeClient;
  /** The directory for lego's files. */
  folder: string;
  signal: AbortSignal;
}

type Pending = NonNullable<Order['pending']>;

const errorLengthMax = 1_000;
const failedAddressesMax = 8;

/** One challenge type failed, but another may succeed. */
class ValidationFailure extends Error {}

export class NameOrder {
  readonly #name: string;
  readonly #context: OrderContext;

  constructor(name: string, context: OrderContext) {
    this.#name = name;
    this.#context = context;
  }

  get row(): Readonly<Order> | undefined {
    return orderTable.rows(this.#context.store.view()).get(this.#name);
  }

  get #current(): Readonly<Certificate> | undefined {
    return certificateTable.find(this.#context.store.view(), 'acmeName', this.#name);
  }

  /**
   * False while there are no DNS credentials and no gateway is listening. The gateways are then still starting, or
   * report their own problem.
   */
  get isPossible(): boolean {
    return this.#challengeTypes().length > 0;
  }

  #challengeTypes(): ChallengeType[] {
    return challengeTypesFor({
      name: this.#name,
      hasDns: this.#context.settings.dns !== undefined,
      gatewayPorts: this.#gatewayPorts(),
      lastSuccess: this.row?.pending?.challengeType ?? this.#current?.acme?.challengeType,
    });
  }

  /** Stores the certificate, or the error and when to try again. Returns that error. A wildcard has no `addresses`. */
  async attempt(addresses: string | undefined): Promise<string | undefined> {
    const { signal } = this.#context;
    const errors: unknown[] = [];
    for (const type of this.#challengeTypes()) {
      // Only DNS-01 works without an address.
      if (type !== 'dns-01' && !addresses) continue;
      try {
        await this.#finish(type, await (type === 'dns-01' ? this.#withLego() : this.#withGateways(type)));
        return undefined;
      } catch (error) {
        signal.throwIfAborted();
        errors.push(error);
        if (!(error instanceof ValidationFailure)) break;
      }
    }
    return errors.length === 0 ? undefined : this.#fail(errors, addresses);
  }

  async #fail(errors: readonly unknown[], addresses: string | undefined): Promise<string> {
    const { clock } = this.#context;
    const last = errors.at(-1);
    const refusal = last instanceof AcmeError ? last : undefined;
    // After any other error, keep the order and its challenge: the CA may be validating, or may have issued the
    // certificate.
    const isOver = last instanceof ValidationFailure || refusal?.isTemporary === false;
    const failures = (this.row?.failures ?? 0) + 1;
    const retryAtMs =
      clock.nowMs() +
      retryDelayMs(failures, {
        isOutage: !isOver && errors.length === 1 && refusal?.type !== 'rateLimited',
        retryAfterMs: refusal?.retryAfterMs,
        remainingMs: this.#current && this.#current.notAfterMs - clock.nowMs(),
      });
    const mayMove = last instanceof ValidationFailure && addresses !== undefined;
    const failedAddresses = mayMove
      ? [...new Set(this.row?.failedAddresses).add(addresses)].slice(-failedAddressesMax)
      : undefined;
    // Strip control characters: the text comes from the CA or from lego, and is printed on terminals.
    const reasons = errors.map((error) =>
      describeError(error)
        .replace(/[\s\p{Cc}]+/gu, ' ')
        .slice(0, errorLengthMax),
    );
    const error = `${reasons.join('; ')}. Next attempt at ${new Date(retryAtMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
    await this.save({
      error,
      failures,
      retryAtMs,
      failedAddresses,
      ...(isOver && { pending: undefined, challenge: undefined }),
    });
    return error;
  }

  async save(fields: Partial<Omit<Draft<Order>, 'id'>>): Promise<void> {
    const { store, settings, signal } = this.#context;
    signal.throwIfAborted();
    const { row } = this;
    const fresh = { id: this.#name, settingsVersion: settings.version };
    await store.propose([row ? orderTable.patch(row, fields) : orderTable.put({ ...fresh, ...fields })]);
  }

  #gatewayPorts(): (readonly number[])[] {
    return [...this.#context.store.view().nodes.all()].flatMap(({ status, description: { gateway } }) =>
      gateway === undefined || status.state === 'down' ? [] : [gateway.ports],
    );
  }

  /** Returns the chain and its key. */
  async #withLego(): Promise<string> {
    const { settings, client, folder, newId, signal } = this.#context;
    const accountUrl = await client.accountUrl();
    const { keyPem, requestPem } = await createCertificateRequest(undefined, [this.#name]);
    const order = { account: settings, dns: settings.dns!, resolver: settings.resolver, requestPem, signal };
    try {
      return (await orderWithLego({ ...order, accountUrl, folder: join(folder, newId<never>()) })) + keyPem;
    } catch (error) {
      if (error instanceof AcmeError) throw error;
      throw new ValidationFailure(`DNS-01 failed: ${describeError(error)}`);
    }
  }

  /** Returns the chain and its key. */
  async #withGateways(type: Challenge['type']): Promise<string> {
    const { client } = this.#context;
    const { url, keyPem } = (await this.#resumable(type)) ?? (await this.#create(type));
    let order = await client.read<AcmeOrder>(url);
    if (order.status === 'pending') {
      for (const authorization of order.authorizations) await this.#authorize(authorization, type);
      order = await client.read<AcmeOrder>(url, ['pending']);
    }
    if (order.status === 'ready')
      await client.finalize(url, order, (await createCertificateRequest(keyPem, [this.#name])).requestPem);
    order = await client.read<AcmeOrder>(url, ['ready', 'processing']);
    if (order.certificate === undefined)
      throw new AcmeError(
        `the CA issued no certificate: the order has the status "${order.status}"`,
        order.error ?? {},
      );
    return (await client.download(order.certificate)) + keyPem;
  }

  /** Returns the pending order of an earlier attempt, unless the CA has invalidated it. */
  async #resumable(type: Challenge['type']): Promise<Pending | undefined> {
    const pending = this.row?.pending;
    if (pending?.challengeType !== type) return undefined;
    try {
      return (await this.#context.client.read<AcmeOrder>(pending.url)).status === 'invalid'
        ? undefined
        : pending;
    } catch (error) {
      if (error instanceof AcmeError && !error.isTemporary) return undefined;
      throw error;
    }
  }

  async #create(challengeType: Challenge['type']): Promise<Pending> {
    const { client, settings } = this.#context;
    const current = this.#current;
    const replaces =
      current?.acme?.directory === settings.directory ? await renewalIdOf(current.pem) : undefined;
    const { keyPem } = await createCertificateRequest();
    const pending = { url: await client.createOrder(this.#name, replaces), keyPem, challengeType };
    await this.save({ pending, challenge: undefined });
    return pending;
  }

  async #authorize(url: string, type: Challenge['type']): Promise<void> {
    const { client, signal } = this.#context;
    const offerIn = ({ challenges }: AcmeAuthorization) => challenges.find((offer) => offer.type === type);
    let authorization = await client.read<AcmeAuthorization>(url);
    const offer = offerIn(authorization);
    if (authorization.status === 'pending' && offer !== undefined) {
      const challenge = this.row?.challenge ?? (await this.#challengeOf(type, offer.token));
      await this.save({ challenge });
      if (offer.status === 'pending') {
        const addresses = gatewaysToAwait(this.#context.store.view(), type === 'http-01' ? 80 : 443);
        await untilAnswered(this.#name, challenge, addresses, signal);
        await client.accept(offer.url);
      }
      authorization = await client.read<AcmeAuthorization>(url, ['pending']);
    }
    if (authorization.status === 'valid') return;
    const detail =
      offer === undefined
        ? 'the CA does not offer this challenge type'
        : `the authorization is ${authorization.status}`;
    throw new ValidationFailure(
      new AcmeError(`${type.toUpperCase()} failed`, offerIn(authorization)?.error ?? { detail }).message,
    );
  }

  async #challengeOf(type: Challenge['type'], token: string): Promise<Challenge> {
    const { client, clock } = this.#context;
    if (!/^[\w-]{1,200}$/.test(token)) throw new Error('the CA sent an invalid challenge token');
    const keyAuthorization = client.keyAuthorization(token);
    if (type === 'http-01') return { type, token, keyAuthorization };
    return {
      type,
      pem: await createChallengeCertificate({ name: this.#name, keyAuthorization, nowMs: clock.nowMs() }),
    };
  }

  async #finish(challengeType: ChallengeType, pem: string): Promise<void> {
    const { store, clock, newId, settings, signal } = this.#context;
    const name = this.#name;
    const nowMs = clock.nowMs();
    const certificate = checkIssued(pem, name, nowMs);
    const renewAtMs = boundedRenewal(twoThirdsOf(certificate), certificate, nowMs);
    const acme = { name, directory: settings.directory, challengeType, renewAtMs, checkAtMs: nowMs };
    const current = this.#current;
    // Keep the old certificate's names. Otherwise those that a wildcard served would have none until the next plan.
    const names = current?.names.length ? current.names : [name];
    signal.throwIfAborted();
    await store.propose([
      ...(current ? [certificateTable.delete(current.id)] : []),
      certificateTable.put({ ...certificate, id: newId<never>(), issuer: 'acme', names, acme }),
      ...(this.row ? [orderTable.delete(name)] : []),
    ]);
  }
}

function checkIssued(pem: string, name: string, nowMs: number): SiteCertificate {
  try {
    const certificate = readSiteCertificate(pem);
    if (!coversName(certificate.subjects, name)) throw new Error(`it is not for ${name}`);
    if (certificate.notAfterMs <= nowMs) throw new Error("it has expired, according to this manager's clock");
    return certificate;
  } catch (error) {
    throw new AcmeError('the CA sent a certificate that cannot be used', { detail: describeError(error) });
  }
}
