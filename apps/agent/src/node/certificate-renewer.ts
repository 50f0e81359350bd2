/** Renews the certificate of a running node: before it expires, and when the root CA changes. */
import { describeError, EnxameError, isEnxameError, type HeldTls } from '#libs/model';
import {
  createCertificateRequest,
  hasIssuer,
  heldTls,
  isBetweenRoots,
  isOwnIssuer,
  managerServerName,
  notYetValid,
  RenewalTimer,
  writeNodeIdentity,
  type NodeIdentity,
} from '#libs/pki';
import { isClockError, type ClientTls } from '#libs/rpc';
import { X509Certificate } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Backoff } from '#libs/concurrency';
import { issuedBy, managerInTurn, rootShownBy } from './certificate-calls.js';
import type { IdentityOptions } from './identity.js';
import type { IssuedPems, ObtainedIdentity } from './own-manager.js';

const renewalBackoff = { firstMs: 500, maxMs: 3_600_000 };
/** The backoff of `findTrust`. Its first delay is long, because a session usually supplies the trusted root sooner. */
const trustBackoff = { firstMs: 2_000, maxMs: 60_000 };

const notJoining = {
  joinToken: '',
  hostname: '',
  address: '',
  availability: '',
  linkKey: '',
  enginePort: 0,
  features: [],
};

/**
 * Renews the certificate at 50 to 80 % of its lifetime, when it is not valid yet, and on request, for as long as the
 * process runs.
 */
export class CertificateRenewer {
  readonly #options: IdentityOptions;
  readonly #onRenewed: (identity: NodeIdentity) => void;
  readonly #backoff: Backoff;
  readonly #renewal: RenewalTimer;
  #identity: NodeIdentity;
  #retry: NodeJS.Timeout | undefined;
  #renewing: Promise<void> | undefined;
  #attempts = 0;
  /** The issuer and trusted root that the leader last asked for. */
  #wanted: HeldTls | undefined;
  /** Key that seals the private key on disk. */
  #unlockKey: string | undefined;
  #stopped = false;

  constructor(
    options: IdentityOptions,
    obtained: ObtainedIdentity,
    onRenewed: (identity: NodeIdentity) => void,
  ) {
    this.#options = options;
    const { unlockKey, ...identity } = obtained;
    this.#identity = identity;
    this.#unlockKey = unlockKey;
    this.#onRenewed = onRenewed;
    this.#backoff = new Backoff({ ...renewalBackoff, fraction: options.fraction });
    this.#renewal = new RenewalTimer({
      nowMs: () => options.nowMs(),
      fraction: () => options.fraction(),
      renew: () => void this.renewNow(),
      lookIntervalMs: options.renewalLookIntervalMs,
    });
  }

  get identity(): NodeIdentity {
    return this.#identity;
  }

  start(): void {
    this.#renewal.follow(this.#identity);
    this.#renewal.look();
  }

  /**
   * Fetches the cluster's new root if this node missed the end of a root rotation, and therefore trusts no manager. It
   * accepts only the root that issued this node's own certificate, which links the old and the new root.
   */
  async findTrust(): Promise<void> {
    const { log, fraction, trustFound } = this.#options;
    const backoff = new Backoff({ ...trustBackoff, fraction });
    for (let attempt = 0; isBetweenRoots(this.#identity); attempt++) {
      await sleep(backoff.next(), undefined, { ref: false });
      if (this.#stopped || this.#wanted !== undefined) return;
      try {
        const root = await rootShownBy(managerInTurn(this.#options, attempt));
        if (!isOwnIssuer(root, this.#identity)) continue;
        this.#trust(root);
        trustFound?.();
      } catch (error) {
        log('debug', 'cannot get the root certificate from any manager', { reason: describeError(error) });
      }
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#renewal.stop();
    clearTimeout(this.#retry);
  }

  /** Renews ahead of schedule, because the certificate's content has to change. Never rejects. */
  renewNow(): Promise<void> {
    clearTimeout(this.#retry);
    this.#renewing ??= this.#renew().finally(() => {
      this.#renewing = undefined;
    });
    return this.#renewing;
  }

  /**
   * Follows a root rotation. The node first gets a certificate from the new issuer, and trusts the new root once all
   * nodes have theirs.
   */
  follow(wanted: HeldTls): void {
    this.#wanted = wanted;
    if (this.#renewing !== undefined) return;
    if (hasIssuer(heldTls(this.#identity), wanted)) {
      this.#trust(wanted.trustRootPem);
      return;
    }
    this.#options.log(
      'info',
      "the cluster's root certificate is being rotated; requesting a new certificate",
    );
    void this.renewNow();
  }

  /**
   * Seals the private key on disk. If it was stored unsealed until now, also renews the certificate to get a new key.
   */
  seal(unlockKey: string | undefined): void {
    if (unlockKey === this.#unlockKey) return;
    const layOpen = this.#unlockKey === undefined;
    this.#unlockKey = unlockKey;
    const { config, log } = this.#options;
    try {
      writeNodeIdentity(config.stateDir, this.#identity, unlockKey);
      if (layOpen) void this.renewNow();
    } catch (error) {
      log('warn', "cannot save this node's private key after an autolock change; retrying", { error });
      this.#tryAgain();
    }
  }

  #trust(rootCertificatePem: string): void {
    const { log } = this.#options;
    const { keyPem, certificatePem } = this.#identity;
    if (this.#identity.rootCertificatePem === rootCertificatePem) return;
    try {
      this.#keep({ keyPem, certificatePem, rootCertificatePem });
      log('info', "the cluster's root certificate was rotated; the old root is no longer trusted");
      this.#onRenewed(this.#identity);
    } catch (error) {
      log('warn', "cannot save the cluster's new root certificate; retrying", { error });
      this.#tryAgain();
    }
  }

  #tryAgain(): void {
    if (this.#stopped) return;
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => void this.renewNow(), this.#backoff.next()).unref();
  }

  /** Compares with the leader's latest request, which may have changed during the renewal. */
  #isAsWanted(): boolean {
    const held = heldTls(this.#identity);
    const wanted = this.#wanted;
    return wanted === undefined || (hasIssuer(held, wanted) && held.trustRootPem === wanted.trustRootPem);
  }

  #keep(pems: { keyPem: string; certificatePem: string; rootCertificatePem: string }): void {
    this.#identity = writeNodeIdentity(this.#options.config.stateDir, pems, this.#unlockKey);
  }

  async #renew(): Promise<void> {
    const { nowMs, expired } = this.#options;
    try {
      const target = managerInTurn(this.#options, this.#attempts++);
      const { restoredAtMs = 0, ...pems } = await this.#request(target);
      if (this.#stopped) return;
      // Reject a certificate from another copy of the cluster, which may consider this node a worker.
      if (this.#options.isFollowed?.(restoredAtMs) === false) {
        throw new EnxameError(
          'conflict',
          `manager ${target} and this node belong to different copies of the cluster (restoring a backup created a second copy)`,
        );
      }
      const fault = notYetValid(`the certificate from ${target}`, pems.certificatePem, nowMs());
      if (fault !== undefined && this.#isOnlyNewer(pems)) throw new EnxameError('unavailable', fault);
      this.#keep(pems);
      this.#onRenewed(this.#identity);
      if (this.#isAsWanted()) {
        this.#backoff.reset();
        this.#renewal.follow(this.#identity);
      } else this.#tryAgain();
    } catch (error) {
      this.#options.log('warn', "cannot renew this node's certificate; retrying", { error });
      const isRefused = isEnxameError(error) && error.code === 'unauthorized';
      // The manager also considers the certificate expired, so this is not just a wrong local clock.
      if (isRefused && this.#identity.notAfterMs <= nowMs()) expired?.();
      // If the certificate is not valid yet, retry without backoff, because a manager's clock may be corrected any
      // moment.
      else if (this.#identity.notBeforeMs > nowMs() && !this.#stopped) this.#renewal.follow(this.#identity);
      else this.#tryAgain();
    }
  }

  /** True if a certificate differs from the current one only in its key and dates. */
  #isOnlyNewer(pems: Omit<IssuedPems, 'restoredAtMs'>): boolean {
    const { subject } = new X509Certificate(pems.certificatePem);
    return (
      subject === new X509Certificate(this.#identity.certificatePem).subject &&
      isDeepStrictEqual(heldTls(pems), heldTls(this.#identity))
    );
  }

  /**
   * Requests a certificate, using the current one as the TLS client certificate. If the manager rejects that as not yet
   * valid, retries with the current certificate in the request body, and keeps the current private key.
   */
  async #request(target: string): Promise<IssuedPems & { keyPem: string }> {
    const present = this.#identity;
    const server = { serverName: managerServerName, refuseServer: this.#options.refuseServer };
    const ask = async (tls: ClientTls, early?: NodeIdentity): Promise<IssuedPems & { keyPem: string }> => {
      const { keyPem, requestPem } = await createCertificateRequest(early?.keyPem);
      const request = { ...notJoining, requestPem, earlyCertificatePem: early?.certificatePem ?? '' };
      const { certificatePem, rootCertificatePem, restoredAtMs } = await issuedBy(target, tls, request);
      return { keyPem, certificatePem, rootCertificatePem, restoredAtMs };
    };
    try {
      return await ask({ ...present, ...server, kind: 'mutual' });
    } catch (error) {
      if (!isClockError(error) || !isEnxameError(error) || error.code !== 'unauthorized') throw error;
      return ask({ ...server, kind: 'server-only', rootCertificatePem: present.rootCertificatePem }, present);
    }
  }
}
