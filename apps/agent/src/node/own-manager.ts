/** Calls to this node's manager process, for certificates and for the unlock key. */
import {
  describeError,
  EnxameError,
  isEnxameError,
  localCertificate,
  localUnlockKey,
  type NodeConfig,
} from '#libs/model';
import {
  createCertificateRequest,
  openIdentity,
  writeNodeIdentity,
  type NodeIdentity,
  type StoredIdentity,
} from '#libs/pki';
import type { Log } from '#libs/log';
import { setTimeout as sleep } from 'node:timers/promises';
import { Backoff } from '#libs/concurrency';
import { callManager, readManagerFailure } from './manager-socket.js';
import { refusalMessage } from './refusal-messages.js';

export interface OwnManagerOptions {
  config: NodeConfig;
  fraction(): number;
  log: Log;
  /** Called with the reason after each failed attempt of `certifiedByOwnManager`. */
  waitsFor?(reason: string): void;
}

export const callTimeoutMs = 10_000;
export const localBackoff = { firstMs: 50, maxMs: 1_000 };

/** An identity, with the key that seals its private key on disk. */
export interface ObtainedIdentity extends NodeIdentity {
  unlockKey?: string;
}

export interface IssuedPems {
  certificatePem: string;
  rootCertificatePem: string;
  /** The time of the restore that created the issuing cluster, if its manager reports one. */
  restoredAtMs?: number;
}

/**
 * Unseals the stored identity. Once this node's manager responds, it has been unlocked and knows every key that the
 * identity may be sealed with. If none of them works, the manager issues a new certificate.
 */
export async function unsealed(
  { config, fraction, log }: OwnManagerOptions,
  stored: Extract<StoredIdentity, { kind: 'sealed' }>,
  signal: AbortSignal,
): Promise<ObtainedIdentity> {
  const backoff = new Backoff({ ...localBackoff, fraction });
  for (;;) {
    signal.throwIfAborted();
    try {
      const { unlockKey, earlierUnlockKeys } = await askUnlockKeys(config);
      const opened = openIdentity(stored, [unlockKey, ...earlierUnlockKeys].filter(Boolean));
      if (opened !== undefined) return { ...opened.identity, unlockKey: opened.unlockKey };
      return await askOwnManagerAnew(config, unlockKey || undefined);
    } catch (error) {
      log('debug', "this node's private key is locked, and the manager on this node is not responding", {
        reason: describeError(error),
      });
      await sleep(backoff.next(), undefined, { signal });
    }
  }
}

/**
 * Gets a certificate from this node's own manager, whose Raft log holds the signing key. This needs no other node, so a
 * cluster can recover after being off as a whole. Throws `forbidden` if the manager has been removed meanwhile, because
 * a removed node must not rejoin by itself.
 */
export async function certifiedByOwnManager(
  { config, fraction, log, waitsFor }: OwnManagerOptions,
  unlockKey: string | undefined,
  signal: AbortSignal,
): Promise<ObtainedIdentity> {
  const backoff = new Backoff({ ...localBackoff, fraction });
  for (;;) {
    signal.throwIfAborted();
    try {
      return await askOwnManagerAnew(config, unlockKey);
    } catch (error) {
      if (isEnxameError(error) && error.code === 'forbidden')
        throw new EnxameError(error.code, refusalMessage(error, 'manager'));
      const reason =
        isEnxameError(error) && error.code === 'unauthorized'
          ? refusalMessage(error, 'manager')
          : (readManagerFailure(config)?.message ?? describeError(error));
      log('debug', 'this node has no certificate yet', { reason });
      waitsFor?.(reason);
      await sleep(backoff.next(), undefined, { signal });
    }
  }
}

/** Gets another certificate for the same node, with a new key. */
async function askOwnManagerAnew(
  config: NodeConfig,
  unlockKey: string | undefined,
): Promise<ObtainedIdentity> {
  const { keyPem, requestPem } = await createCertificateRequest();
  const issued = await askOwnManager(config, requestPem);
  return { ...writeNodeIdentity(config.stateDir, { keyPem, ...issued }, unlockKey), unlockKey };
}

interface UnlockKeys {
  /** The key that seals the manager's key file. Empty while autolock is off. */
  unlockKey: string;
  earlierUnlockKeys: string[];
}

async function askUnlockKeys({ managerSocket }: Pick<NodeConfig, 'managerSocket'>): Promise<UnlockKeys> {
  const { status, body } = await callManager(managerSocket, {
    method: 'GET',
    path: localUnlockKey,
    waitMs: callTimeoutMs,
  });
  const { unlockKey, earlierUnlockKeys = [] } = (body ?? {}) as Partial<UnlockKeys>;
  if (status >= 300 || unlockKey === undefined) {
    throw new EnxameError(
      'unavailable',
      `cannot get the unlock key from this node's manager (HTTP status ${status})`,
    );
  }
  return { unlockKey, earlierUnlockKeys };
}

/**
 * Resolves when this node's manager has sealed its key file with this unlock key. The agent must seal the node's
 * identity only afterwards. The manager's file also lists the earlier keys, so in this order the identity can be
 * unsealed even if both processes are killed in between.
 */
export async function untilManagerSeals(
  { config, fraction }: Pick<OwnManagerOptions, 'config' | 'fraction'>,
  unlockKey: string,
  signal: AbortSignal,
): Promise<void> {
  const backoff = new Backoff({ ...localBackoff, fraction });
  for (;;) {
    const present = await askUnlockKeys(config).catch(() => undefined);
    signal.throwIfAborted();
    if (present?.unlockKey === unlockKey) return;
    await sleep(backoff.next(), undefined, { signal });
  }
}

/**
 * Throws `forbidden` or `unauthorized` if the other managers reject this one, and `unavailable` while it cannot sign.
 */
export async function askOwnManager(config: NodeConfig, requestPem: string): Promise<IssuedPems> {
  const { status, body } = await callManager(config.managerSocket, {
    method: 'POST',
    path: localCertificate,
    body: { requestPem },
    waitMs: callTimeoutMs,
  });
  const { certificatePem, rootCertificatePem, message } = (body ?? {}) as Partial<
    IssuedPems & { message: string }
  >;
  if (status >= 300 || !certificatePem || !rootCertificatePem) {
    const code = status === 403 ? 'forbidden' : status === 401 ? 'unauthorized' : 'unavailable';
    throw new EnxameError(
      code,
      message ?? `this node's manager did not issue a certificate (HTTP status ${status})`,
    );
  }
  return { certificatePem, rootCertificatePem };
}
