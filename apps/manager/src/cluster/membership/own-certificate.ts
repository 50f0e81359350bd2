/**
 * The manager process's own certificate, which is separate from the agent's. It is renewed before it expires, and
 * updated at once when the cluster changes its issuer or trusted root. The issuer and root in use are recorded on the
 * manager's node in the store.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import { describeError, EnxameError, type ClusterStore, type HeldTls, type NodeId } from '#libs/model';
import {
  createCertificateRequest,
  hasIssuer,
  heldTls,
  RenewalTimer,
  verifyNodeCertificate,
  wantedTls,
  type NodeIdentity,
} from '#libs/pki';
import type { ServerTls } from '#libs/rpc';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../timing/clock.js';
import type { Random } from '../random.js';

export interface OwnCertificateOptions {
  store: ClusterStore;
  raftId: string;
  /** The identity that the agent has on disk. Absent while the node is creating a new cluster. */
  nodeIdentity?: NodeIdentity;
  /** Undefined before the cluster is created. */
  nodeId(): NodeId | undefined;
  /** Signs the request with the key in the store. */
  issue(requestPem: string): Promise<{ certificatePem: string; rootCertificatePem: string }>;
  /** Resolves once the store contains every write acknowledged before the call. */
  current(): Promise<unknown>;
  clock: Clock;
  random: Random;
  log: Log;
  /** How often to check whether a renewal is due. */
  renewalLookIntervalMs?: number;
}

const retryMs = { first: 1_000, max: 1_000 };

export class OwnCertificate {
  readonly #options: OwnCertificateOptions;
  readonly #renewal: RenewalTimer;
  readonly #listeners = new Set<(tls: ServerTls) => void>();
  #tls: ServerTls | undefined;
  #validity = { notBeforeMs: 0, notAfterMs: 0 };
  #unwatch: (() => void) | undefined;
  /** Checks that the certificate still matches the cluster's CA settings. */
  readonly #checks: Reconciler;

  constructor(options: OwnCertificateOptions) {
    this.#options = options;
    const { nodeIdentity, clock, random, renewalLookIntervalMs: lookIntervalMs } = options;
    this.#renewal = new RenewalTimer({
      nowMs: () => clock.nowMs(),
      fraction: () => random.fraction(),
      renew: () => this.#renewInTime(),
      lookIntervalMs,
    });
    this.#checks = new Reconciler({
      name: 'own certificate',
      run: () => this.#bringUpToDate(),
      retryMs,
      failed: (error) => options.log('debug', "cannot check this manager's certificate", { error }),
      nowMs: () => clock.nowMs(),
    });
    if (nodeIdentity === undefined) return;
    const { keyPem, certificatePem, rootCertificatePem } = nodeIdentity;
    this.#tls = { keyPem, certificatePem, rootCertificatePem };
    this.#validity = nodeIdentity;
  }

  start(): void {
    const { nodeIdentity, store, nodeId } = this.#options;
    if (nodeIdentity !== undefined) this.#renewal.follow(nodeIdentity);
    this.#unwatch = store.watch(({ changes, isSnapshot }) => {
      const concerns = changes.some(
        ({ table, id }) => table === 'clusters' || (table === 'nodes' && id === nodeId()),
      );
      if (concerns || isSnapshot) this.#checks.kick('the cluster changed');
    });
    this.#checks.start();
  }

  stop(): void {
    this.#unwatch?.();
    this.#renewal.stop();
    void this.#checks.stop();
  }

  /** True if the certificate exists and has not expired. */
  get counts(): boolean {
    return this.#tls !== undefined && this.#validity.notAfterMs > this.#options.clock.nowMs();
  }

  tls(): ServerTls {
    if (!this.#tls) throw new EnxameError('unavailable', 'the manager is starting');
    return this.#tls;
  }

  onCredentials(listener: (tls: ServerTls) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Ensures that a leader has a valid certificate, regardless of what was on disk. The leader signs the certificate
   * itself.
   */
  async ensure(): Promise<void> {
    if (!this.counts) await this.#renew();
    this.#checks.kick('became the leader');
  }

  async #bringUpToDate(): Promise<void> {
    const { store, current } = this.#options;
    if (this.#tls === undefined || store.view().cluster === undefined) return;
    // Renew a certificate that is not valid yet first, because without a valid one there may be no quorum to wait for.
    if (this.#validity.notBeforeMs > this.#options.clock.nowMs()) this.#renewal.look();
    // Catch up first. While replaying its log, a manager sees old CA settings, and other nodes would not trust a
    // certificate issued under them.
    await current();
    const { cluster } = store.view();
    if (cluster === undefined) return;
    const wanted = wantedTls(cluster);
    if (!hasIssuer(heldTls(this.#tls), wanted)) await this.#renew();
    else if (this.#tls.rootCertificatePem !== wanted.trustRootPem) {
      this.#take({ ...this.#tls, rootCertificatePem: wanted.trustRootPem });
    }
    await this.#tell(heldTls(this.#tls));
  }

  async #tell(held: HeldTls): Promise<void> {
    const { store, nodeId, raftId } = this.#options;
    const id = nodeId();
    const node = id === undefined ? undefined : store.view().nodes.get(id);
    // Until this manager has joined the Raft group, there is no record to update, and nothing reads it.
    if (id === undefined || node?.manager?.raftId !== raftId || isDeepStrictEqual(node.managerTls, held))
      return;
    await store.propose([{ op: 'patch', table: 'nodes', id, fields: { managerTls: held } }]);
  }

  /** Renews the certificate in memory only. The next start loads the agent's certificate from disk. */
  async #renew(): Promise<void> {
    const { clock, issue } = this.#options;
    const { keyPem, requestPem } = await createCertificateRequest();
    const { certificatePem, rootCertificatePem } = await issue(requestPem).catch((error: unknown) => {
      throw this.counts || this.#tls === undefined ? error : expired(this.#validity.notAfterMs, error);
    });
    const tls = { keyPem, certificatePem, rootCertificatePem };
    const facts = verifyNodeCertificate({ ...tls, nowMs: clock.nowMs() });
    this.#validity = facts;
    this.#take(tls);
    this.#renewal.follow(facts);
  }

  #renewInTime(): void {
    this.#renew().catch((error: unknown) => {
      this.#options.log('error', 'cannot renew the manager certificate; retrying', { error });
      this.#renewal.follow(this.#validity);
    });
  }

  #take(tls: ServerTls): void {
    this.#tls = tls;
    for (const listener of this.#listeners) listener(tls);
  }
}

/**
 * This can happen only with an external CA, which accepts only valid client certificates. If the root's key is in the
 * store, the manager signs locally.
 */
function expired(notAfterMs: number, cause: unknown): EnxameError {
  return new EnxameError(
    'unavailable',
    `the certificate of this manager expired at ${new Date(notAfterMs).toISOString()} and cannot be renewed: ` +
      `${describeError(cause)}. Configure the external CA to accept requests without a client certificate until the renewal succeeds ` +
      '(cfssl serve without -mutual-tls-ca). Alternatively, if other managers are running, run "docker swarm leave --force" on this node and join again',
  );
}
