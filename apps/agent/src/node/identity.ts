/** Obtains the node's first certificate, or a new one after the previous one has expired. */
import { describeError, EnxameError, isEnxameError, supportedFeatures, type NodeConfig } from '#libs/model';
import {
  createCertificateRequest,
  managerServerName,
  parseJoinToken,
  readPendingKey,
  readStoredIdentity,
  verifyRootCertificate,
  writeNodeIdentity,
  writePendingKey,
  type NodeIdentity,
} from '#libs/pki';
import { NoAnswerError } from '#libs/rpc';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerCertificate } from 'node:tls';
import { Backoff } from '#libs/concurrency';
import { issuedBy, managerInTurn, rootShownBy } from './certificate-calls.js';
import {
  askOwnManager,
  certifiedByOwnManager,
  localBackoff,
  unsealed,
  type IssuedPems,
  type ObtainedIdentity,
  type OwnManagerOptions,
} from './own-manager.js';

export interface IdentityOptions extends OwnManagerOptions {
  /** Returns the host:port of each currently known manager. */
  managers(): readonly string[];
  /** Returns an error if the server must not be trusted as a manager, although it has a manager's certificate. */
  refuseServer?(certificate: PeerCertificate): Error | undefined;
  /** Returns the node's public key for encrypted links. Undefined if the node cannot have them. */
  linkKey?(): string | undefined;
  /** How long a first join may take without reaching any manager. If absent, there is no limit. */
  joinWaitMsMax?: number;
  nowMs(): number;
  /** How often to check whether the certificate is due for renewal. */
  renewalLookIntervalMs?: number;
  /**
   * Called if the certificate expires while this process runs, for example because the machine was suspended for
   * months. Only `obtainIdentity` can replace an expired certificate.
   */
  expired?(): void;
  /**
   * Returns false if a certificate comes from a copy of the cluster that this node does not follow. If absent, every
   * copy is accepted.
   */
  isFollowed?(restoredAtMs: number): boolean;
  /** Called when this node has found the cluster's new root by itself. Its manager must restart to read it. */
  trustFound?(): void;
}

export const notInSwarm = 'This node is not part of a swarm';

const joinBackoff = { firstMs: 100, maxMs: 5_000 };

/**
 * Returns the identity on disk, or obtains a new one: from this node's manager if the node creates the cluster or is a
 * manager whose certificate has expired, and otherwise with the join token. Retries until it succeeds, the signal
 * aborts or a join exceeds `joinWaitMsMax`. Rejects on errors that a retry cannot fix.
 */
export async function obtainIdentity(
  options: IdentityOptions,
  signal: AbortSignal,
): Promise<ObtainedIdentity> {
  const { config, log } = options;
  const stored = readStoredIdentity(config.stateDir);
  const present: ObtainedIdentity | undefined =
    stored?.kind === 'sealed' ? await unsealed(options, stored, signal) : stored?.identity;
  if (present && present.notAfterMs > options.nowMs()) return present;
  if (present?.identity.role === 'manager') {
    log(
      'warn',
      "this node's certificate has expired; the manager on this node is issuing a new certificate",
      {
        node: present.identity.nodeId,
      },
    );
    return certifiedByOwnManager(options, present.unlockKey, signal);
  }
  if (present) {
    log('error', "this node's certificate has expired; rejoining as a new node", {
      node: present.identity.nodeId,
    });
  }
  const { membership } = config;
  if (membership.kind === 'none') throw new EnxameError('failed-precondition', notInSwarm);
  // Save the key first, so that a join whose response is lost is retried as the same node.
  const { keyPem, requestPem } = await createCertificateRequest(readPendingKey(config.stateDir));
  writePendingKey(config.stateDir, keyPem);
  const backoff = new Backoff({
    ...(membership.kind === 'init' ? localBackoff : joinBackoff),
    fraction: options.fraction,
  });
  const giveUpAtMs = options.nowMs() + (options.joinWaitMsMax ?? Number.POSITIVE_INFINITY);
  for (let attempt = 0; ; attempt++) {
    signal.throwIfAborted();
    try {
      const issued =
        membership.kind === 'init'
          ? await askOwnManager(config, requestPem)
          : await join(options, membership, { requestPem, attempt });
      const identity = writeNodeIdentity(config.stateDir, { keyPem, ...issued });
      log('info', 'certificate issued', { node: identity.identity.nodeId, role: identity.identity.role });
      return identity;
    } catch (error) {
      if (isEnxameError(error) && !mayHeal(error)) throw present ? expiredFor(present, error) : error;
      if (options.nowMs() >= giveUpAtMs) throw error;
      log('debug', 'this node has no certificate yet', { reason: describeError(error) });
      await sleep(backoff.next(), undefined, { signal });
    }
  }
}

/** The original join token may have been rotated since, so the error tells the user to get a new one. */
function expiredFor({ notAfterMs }: NodeIdentity, cause: EnxameError): EnxameError {
  const at = new Date(notAfterMs).toISOString();
  return new EnxameError(
    cause.code,
    `this node's certificate expired at ${at}, and the cluster no longer accepts the node's original join ` +
      `token (${cause.message}). Run "docker swarm leave" here and join again with a fresh token`,
    { cause },
  );
}

/** False for errors that trying again cannot fix, such as a wrong token. */
function mayHeal(error: EnxameError): boolean {
  const final = ['invalid-argument', 'unauthorized', 'forbidden', 'not-implemented', 'data-damaged'];
  return !final.includes(error.code);
}

async function join(
  options: IdentityOptions,
  membership: Extract<NodeConfig['membership'], { kind: 'join' }>,
  { requestPem, attempt }: { requestPem: string; attempt: number },
): Promise<IssuedPems> {
  const { token: joinToken, availability = '' } = membership;
  const { nodeName: hostname, address } = options.config;
  const token = parseJoinToken(joinToken);
  const target = managerInTurn(options, attempt);
  const rootCertificatePem = await rootShownBy(target).catch((error: unknown) => {
    throw explained(error, target);
  });
  verifyRootCertificate(token, rootCertificatePem);
  const tls = { kind: 'server-only', rootCertificatePem, serverName: managerServerName } as const;
  const { enginePort } = options.config;
  const linkKey = options.linkKey?.() ?? '';
  const facts = { hostname, address, availability, linkKey, enginePort, features: [...supportedFeatures] };
  return issuedBy(target, tls, { requestPem, joinToken, earlyCertificatePem: '', ...facts });
}

/**
 * Rewords a `NoAnswerError` to say that the target is not a manager's cluster port. Certificates are not checked at
 * this stage, so the target either does not speak TLS or does not answer.
 */
function explained(error: unknown, target: string): unknown {
  if (!(error instanceof NoAnswerError)) return error;
  const words = `${target} is not the cluster port of a manager (${error.message})`;
  return new EnxameError(error.code, words, { cause: error });
}
