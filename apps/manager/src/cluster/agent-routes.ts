/** Routes on the private socket for this node's agent. Only root on this machine can reach the socket. */
import type { Route } from '#libs/docker-api';
import { EnxameError, invalidArgument, localCertificate, localUnlockKey } from '#libs/model';
import type { Leaders } from './group/index.js';
import type { RaftSettingsReconciler } from './lock/index.js';
import type { Membership } from './membership/index.js';

export interface AgentRoutesOptions {
  membership: Pick<Membership, 'issueLocal'>;
  leaders: Pick<Leaders, 'current'>;
  keys: Pick<RaftSettingsReconciler, 'unlockKeys'>;
  /** True once the Raft group has removed this manager. */
  isRemoved(): boolean;
  /** The most recent reason that another manager gave for rejecting this one. */
  refusal(): EnxameError | undefined;
}

export function agentRoutes({ membership, leaders, keys, isRemoved, refusal }: AgentRoutesOptions): Route[] {
  const certificate: Route['handler'] = async (request, response) => {
    const body = (await request.json()) as { requestPem?: unknown } | undefined;
    if (typeof body?.requestPem !== 'string')
      throw invalidArgument('invalid requestPem: must be a certificate request in PEM form');
    if (isRemoved()) throw new EnxameError('forbidden', 'this manager was removed from the Raft group');
    // Wait for the store to catch up: a stale view may hold a root CA that is no longer trusted.
    await leaders.current().catch((error: unknown) => {
      throw refusal() ?? error;
    });
    response.json(200, await membership.issueLocal(body.requestPem));
  };
  const unlockKeys: Route['handler'] = async (_request, response) => {
    const { unlockKey = '', earlierUnlockKeys } = keys.unlockKeys;
    response.json(200, { unlockKey, earlierUnlockKeys });
  };
  return [
    { method: 'POST', path: localCertificate, handler: certificate },
    { method: 'GET', path: localUnlockKey, handler: unlockKeys },
  ];
}
