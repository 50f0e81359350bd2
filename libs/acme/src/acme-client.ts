/**
 * Sends ACME requests, signed with one account's key. The caller decides their order and stores any state that must
 * persist.
 */
import { createHash, createHmac, createPrivateKey, createPublicKey, sign, type KeyObject } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { AcmeError, type Problem } from './acme-error.js';
import { exchange, retryAfterMsOf, type Answer } from './exchange.js';
import { repeatWhileBusy } from './repeat.js';

export interface AcmeAccount {
  /** The URL of the CA's directory. */
  directory: string;
  email: string;
  /** ECDSA P-256. The CA finds the account by this key. */
  keyPem: string;
  /** The root certificate that verifies the ACME server's TLS certificate. If absent, the machine's CAs are trusted. */
  caPem?: string;
}

/** Ties a new ACME account to a customer's account with the CA (RFC 8555, 7.3.4). */
export interface ExternalAccount {
  keyId: string;
  hmacKey: Buffer;
}

export interface AcmeOrder {
  status: 'pending' | 'ready' | 'processing' | 'valid' | 'invalid';
  authorizations: string[];
  finalize: string;
  certificate?: string;
  error?: Problem;
}

export interface AcmeAuthorization {
  status: string;
  challenges: { type: string; url: string; token: string; status: string; error?: Problem }[];
}

export interface RenewalWindow {
  startMs: number;
  endMs: number;
  /** How long to wait before asking the CA again. */
  retryAfterMs: number | undefined;
}

interface Directory {
  newNonce: string;
  newAccount: string;
  newOrder: string;
  renewalInfo?: string;
  meta?: { termsOfService?: string; externalAccountRequired?: boolean };
}

const nonceAttemptsMax = 10;
const pollMs = { first: 250, max: 5_000, total: 120_000 };

const base64url = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');

export class AcmeClient {
  readonly #account: AcmeAccount;
  readonly #signal: AbortSignal;
  readonly #key: KeyObject;
  /** The public key, with its members in the order that RFC 7638 requires. */
  readonly #jwk: object;
  readonly #nonces: string[] = [];
  #directory: Directory | undefined;
  #accountUrl: Promise<string> | undefined;

  /** `signal` aborts all requests. */
  constructor(account: AcmeAccount, signal: AbortSignal) {
    this.#account = account;
    this.#signal = signal;
    this.#key = createPrivateKey(account.keyPem);
    const { crv, kty, x, y } = createPublicKey(this.#key).export({ format: 'jwk' });
    this.#jwk = { crv, kty, x, y };
  }

  /** Finds or creates the account and accepts the CA's terms of service. Returns the URL of the terms. */
  async register(external?: ExternalAccount): Promise<string | undefined> {
    await this.#createAccount(external);
    return (await this.#readDirectory()).meta?.termsOfService;
  }

  keyAuthorization(token: string): string {
    return `${token}.${createHash('sha256').update(JSON.stringify(this.#jwk)).digest('base64url')}`;
  }

  /** Returns the order's URL. `replaces` is the ARI id of the certificate being renewed, which exempts it from rate limits. */
  async createOrder(name: string, replaces?: string): Promise<string> {
    const { newOrder, renewalInfo } = await this.#readDirectory();
    const isReplacement = replaces !== undefined && renewalInfo !== undefined;
    const order = { identifiers: [{ type: 'dns', value: name }], ...(isReplacement && { replaces }) };
    try {
      return locationOf(await this.#post('the CA refused the order', newOrder, order));
    } catch (error) {
      // Retry without `replaces`: an earlier order may already replace that certificate, or the CA may not know it.
      if (isReplacement && error instanceof AcmeError && !error.isTemporary) return this.createOrder(name);
      throw error;
    }
  }

  /** Reads an order or an authorization. Polls while its status is one of `busy` and no challenge has failed. */
  async read<T extends AcmeOrder | AcmeAuthorization>(url: string, busy: readonly string[] = []): Promise<T> {
    let waitedMs = 0;
    for (let restMs = pollMs.first; ; restMs = Math.min(2 * restMs, pollMs.max)) {
      const answer = await this.#post('the CA refused to report the status of the order', url);
      const resource = jsonOf<T>(answer, url);
      if (!busy.includes(resource.status) || hasFailedChallenge(resource)) return resource;
      if (waitedMs >= pollMs.total)
        throw new Error(
          `timed out waiting for the CA: it still reports the certificate order as "${resource.status}" after ${pollMs.total / 1000} s`,
        );
      const waitMs = Math.min(Math.max(restMs, retryAfterMsOf(answer.headers) ?? 0), pollMs.total);
      await delay(waitMs, undefined, { signal: this.#signal });
      waitedMs += waitMs;
    }
  }

  /** Tells the CA that it can check the challenge now. */
  async accept(challengeUrl: string): Promise<void> {
    await this.#advance('the CA refused the challenge', challengeUrl, {}, challengeUrl);
  }

  async finalize(url: string, order: AcmeOrder, requestPem: string): Promise<void> {
    const csr = Buffer.from(requestPem.replace(/-----[^-]+-----/g, ''), 'base64').toString('base64url');
    await this.#advance('the CA refused to issue the certificate', order.finalize, { csr }, url);
  }

  /**
   * Posts one step of an order. If the response was lost, the CA refuses the retry. That refusal is ignored if the
   * status shows that the first request arrived.
   */
  async #advance(what: string, url: string, payload: object, statusUrl: string): Promise<void> {
    try {
      await this.#post(what, url, payload);
    } catch (error) {
      if (!(error instanceof AcmeError) || error.isTemporary) throw error;
      const { status, error: reason } = await this.read<AcmeOrder>(statusUrl);
      if (status !== 'processing' && status !== 'valid' && reason === undefined) throw error;
    }
  }

  /** Returns the chain as PEM. */
  async download(certificateUrl: string): Promise<string> {
    return (await this.#post('the CA refused to send the certificate', certificateUrl)).text;
  }

  /** Returns the period in which the CA wants the certificate renewed. Undefined if the CA does not offer ARI. */
  async renewalWindow(renewalId: string): Promise<RenewalWindow | undefined> {
    const { renewalInfo } = await this.#readDirectory();
    if (renewalInfo === undefined) return undefined;
    const url = `${renewalInfo.replace(/\/$/, '')}/${renewalId}`;
    const answer = await this.#exchange('GET', url);
    if (answer.status !== 200) throw refusalOf('the CA did not say when to renew the certificate', answer);
    const { start = '', end = '' } =
      jsonOf<{ suggestedWindow?: Record<string, string> }>(answer, url).suggestedWindow ?? {};
    const [startMs, endMs] = [Date.parse(start), Date.parse(end)];
    if (!(startMs < endMs)) throw new Error('the CA suggested an invalid renewal window');
    return { startMs, endMs, retryAfterMs: retryAfterMsOf(answer.headers) };
  }

  async #readDirectory(): Promise<Directory> {
    if (this.#directory !== undefined) return this.#directory;
    const url = this.#account.directory;
    const answer = await repeatWhileBusy(this.#signal, () => this.#unsigned('GET', url));
    const directory = parsed<Directory>(answer.text);
    if (!directory?.newNonce || !directory.newAccount || !directory.newOrder)
      throw new Error(`${url} did not answer with an ACME directory (status ${answer.status})`);
    return (this.#directory = directory);
  }

  accountUrl(): Promise<string> {
    return (this.#accountUrl ??= this.#createAccount().catch((error: unknown) => {
      this.#accountUrl = undefined;
      throw error;
    }));
  }

  async #createAccount(external?: ExternalAccount): Promise<string> {
    const { newAccount, meta } = await this.#readDirectory();
    const what = 'the CA refused the account';
    const contact = [`mailto:${this.#account.email}`];
    // If the CA requires an external account binding and none is given, only look the account up by its key. The
    // binding is needed only to create the account, and some CAs accept it only once.
    const isLookup = external === undefined && meta?.externalAccountRequired === true;
    const request = isLookup
      ? { onlyReturnExisting: true }
      : {
          contact,
          termsOfServiceAgreed: true,
          externalAccountBinding: external && bindingOf(external, newAccount, this.#jwk),
        };
    const answer = await this.#signed(what, newAccount, { jwk: this.#jwk }, request).catch(
      (error: unknown) => {
        if (!isLookup || !(error instanceof AcmeError) || error.isTemporary) throw error;
        throw new Error(
          'the CA requires an external account (run "enxame gateway acme" with --eab-kid and --eab-hmac-key)',
          { cause: error },
        );
      },
    );
    const kid = locationOf(answer);
    // If the CA already knows the key, it returns the account unchanged, so a new email address needs a second request.
    const [known] = parsed<{ contact?: string[] }>(answer.text)?.contact ?? contact;
    if (known !== contact[0]) await this.#signed(what, kid, { kid }, { contact });
    return kid;
  }

  /** Without a payload this is a POST-as-GET. */
  async #post(what: string, url: string, payload?: object): Promise<Answer> {
    try {
      return await this.#signed(what, url, { kid: await this.accountUrl() }, payload);
    } catch (error) {
      // A private CA may have lost its database. The next request registers the account again.
      if (error instanceof AcmeError && error.type === 'accountDoesNotExist') this.#accountUrl = undefined;
      throw error;
    }
  }

  #signed(what: string, url: string, signer: object, content?: object): Promise<Answer> {
    return repeatWhileBusy(this.#signal, () => this.#signAndSend(what, url, signer, content));
  }

  async #signAndSend(what: string, url: string, signer: object, content?: object): Promise<Answer> {
    let nonce = this.#nonces.pop();
    for (let attempt = 1; ; attempt++) {
      nonce ??= nonceOf(await this.#unsigned('HEAD', (await this.#readDirectory()).newNonce));
      const header = base64url({ alg: 'ES256', nonce, url, ...signer });
      const payload = content === undefined ? '' : base64url(content);
      const signature = sign('sha256', Buffer.from(`${header}.${payload}`), {
        key: this.#key,
        dsaEncoding: 'ieee-p1363',
      });
      const body = JSON.stringify({ protected: header, payload, signature: signature.toString('base64url') });
      const answer = await this.#exchange('POST', url, body);
      nonce = nonceOf(answer);
      const refusal = answer.status < 300 ? undefined : refusalOf(what, answer);
      if (refusal?.type === 'badNonce' && attempt < nonceAttemptsMax) continue;
      if (nonce !== undefined) this.#nonces.push(nonce);
      if (refusal !== undefined) throw refusal;
      return answer;
    }
  }

  async #unsigned(method: 'GET' | 'HEAD', url: string): Promise<Answer> {
    const answer = await this.#exchange(method, url);
    const refusal = refusalOf('the CA is unavailable', answer);
    if (refusal.isTemporary) throw refusal;
    return answer;
  }

  #exchange(method: 'GET' | 'HEAD' | 'POST', url: string, body?: string): Promise<Answer> {
    return exchange(url, { method, ...(body && { body }), caPem: this.#account.caPem, signal: this.#signal });
  }
}

function bindingOf({ keyId, hmacKey }: ExternalAccount, url: string, jwk: object): object {
  const [header, payload] = [base64url({ alg: 'HS256', kid: keyId, url }), base64url(jwk)];
  const signature = createHmac('sha256', hmacKey).update(`${header}.${payload}`).digest('base64url');
  return { protected: header, payload, signature };
}

/**
 * Detects a failed challenge at step-ca, which leaves it `pending` with an error. A CA that will retry the challenge
 * reports `processing` instead (RFC 8555, 8.2).
 */
function hasFailedChallenge(resource: AcmeOrder | AcmeAuthorization): boolean {
  return (
    'challenges' in resource && resource.challenges.some(({ status, error }) => status === 'pending' && error)
  );
}

function nonceOf({ headers }: Answer): string | undefined {
  return headers['replay-nonce'] as string | undefined;
}

function locationOf({ headers: { location } }: Answer): string {
  if (location === undefined) throw new Error('the response from the CA has no Location header');
  return location;
}

function refusalOf(what: string, { status, headers, text }: Answer): AcmeError {
  const problem = parsed<Problem>(text);
  return new AcmeError(
    what,
    { detail: `status ${status}`, ...problem },
    { status, retryAfterMs: retryAfterMsOf(headers) },
  );
}

function jsonOf<T>({ text }: Answer, url: string): T {
  const value = parsed<T>(text);
  if (value === undefined) throw new Error(`the response from ${url} is not a JSON object`);
  return value;
}

function parsed<T>(text: string): T | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null ? (value as T) : undefined;
  } catch {
    return undefined;
  }
}
