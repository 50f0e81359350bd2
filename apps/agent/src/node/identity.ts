/** How the node comes by its first certificate, and by another one after the last has ended. */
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
import type { Log } from '#libs/log';
import { issuedBy, managerInTurn, rootShownBy } from './certificate-calls.js';
import {
  askOwnManager,
  certifiedByOwnManager,
  localBackoff,
  unsealed,
  type IssuedPems,
  type ObtainedIdentity,
} from './own-manager.js';

export interface IdentityOptions {
  config: NodeConfig;
  /** host:port of the managers that may be asked, as far as they are known now. */
  managers(): readonly string[];
  /** Returns why a server is not taken for a manager although its certificate says so. */
  refuseServer?(certificate: PeerCertificate): Error | undefined;
  /** Of the node's encrypted links; undefined where it can have none. */
  linkKey?(): string | undefined;
  /** How long a first join may go without reaching any manager; absent: for ever. */
  joinWaitMsMax?: number;
  nowMs(): number;
  fraction(): number;
  log: Log;
  /** Told why there is no certificate yet, at every try. */
  waitsFor?(reason: string): void;
  /** How often it is looked whether the certificate is to be renewed. */
  renewalLookIntervalMs?: number;
  /**
   * The certificate has ended while this process ran, as when the machine slept for months: only who has just started can
   * come by another one.
   */
  expired?(): void;
  /** False for a certificate of a cluster that this node does not follow; absent: of any. */
  isFollowed?(restoredAtMs: number | undefined): boolean;
  /** Called when this node has found the cluster's new root by itself: its manager must restart to read it. */
  trustFound?(): void;
}

export const notInSwarm = 'This node is not part of a swarm';

const joinBackoff = { firstMs: 100, maxMs: 5_000 };

/**
 * The identity on disk, or a new one: from the manager beside this agent where the node makes the cluster, by join
 * token elsewhere. Tries until it has one, or the signal aborts; what trying again cannot heal rejects.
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
  // The key goes to disk first: a join whose answer is lost is tried again as the same node.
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

/** The token of long ago may have been rotated since: the user has a newer one. */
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

/** A target that answers without TLS, or not at all, is no manager's cluster port. Certificates are not checked yet. */
function explained(error: unknown, target: string): unknown {
  if (!(error instanceof NoAnswerError)) return error;
  const words = `${target} is not the cluster port of a manager (${error.message})`;
  return new EnxameError(error.code, words, { cause: error });
}
