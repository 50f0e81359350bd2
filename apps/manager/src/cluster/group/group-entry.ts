/**
 * Announces this manager's identity and address to the other managers at every start, until one of them has stored it.
 * This adds a new manager to the Raft group, and reconnects a manager whose address has changed.
 */
import { backoffMs, describeError, EnxameError, isEnxameError, supportedFeatures } from '#libs/model';
import { throttled, type Log } from '#libs/log';
import { managerServerName } from '#libs/pki';
import { callUnary, createRpcClient, group, type ServerTls } from '#libs/rpc';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GroupPeers } from './group-peers.js';

export interface GroupEntryOptions {
  raftId: string;
  /** The host:port at which the other managers reach this one. */
  address: string;
  /** Addresses of other managers, in addition to those in `peers`. */
  remoteAddresses: readonly string[];
  peers: GroupPeers;
  tls(): ServerTls;
  /** True if this manager is the leader, which does not need to announce itself. */
  leads(): boolean;
  /** Called with the reason when another manager rejects this one. That manager's state may be out of date. */
  refused(reason: EnxameError): void;
  log: Log;
}

const callWaitMs = 5_000;
const retryMs = { first: 100, max: 2_000 };

/**
 * Resolves when the other managers know this one. Rejects only if the signal aborts, or if this node is not allowed to
 * be a manager.
 */
export async function enterGroup(options: GroupEntryOptions, signal: AbortSignal): Promise<void> {
  const { raftId, address, peers } = options;
  const log = throttled(options.log);
  for (let attempt = 0; ; attempt++) {
    signal.throwIfAborted();
    if (options.leads()) return;
    const targets = [...new Set([...peers.addresses(), ...options.remoteAddresses])].filter(
      (target) => target !== address,
    );
    const target = targets[attempt % Math.max(targets.length, 1)];
    if (target !== undefined) {
      try {
        const reply = await ask(target, options.tls(), { raftId, address, features: [...supportedFeatures] });
        peers.learn(reply.peers);
        return;
      } catch (error) {
        if (isEnxameError(error) && ['unauthorized', 'forbidden'].includes(error.code))
          options.refused(error);
        if (isEnxameError(error) && ['failed-precondition', 'forbidden'].includes(error.code)) throw error;
        log('info', 'cannot notify another manager', { target, reason: describeError(error) });
      }
    }
    await sleep(backoffMs(retryMs, attempt + 1), undefined, { signal });
  }
}

async function ask(target: string, tls: ServerTls, request: group.JoinRequest): Promise<group.JoinReply> {
  const client = createRpcClient(group.ManagerGroupClient, target, {
    kind: 'mutual',
    ...tls,
    serverName: managerServerName,
  });
  try {
    return await callUnary<group.JoinRequest, group.JoinReply>(client.join.bind(client), request, {
      timeoutMs: callWaitMs,
    });
  } finally {
    client.close();
  }
}
