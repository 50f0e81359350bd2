/**
 * Authorizes a peer: it must be a manager of this cluster, use this protocol version, and intend to reach this member.
 */
import { EnxameError } from '#libs/model';
import type { CallerSubject, raft } from '#libs/rpc';
import type { MemberId } from '../core/types.js';
import { protocolError } from './peer-stream.js';

export const protocolVersion = 1;

/** Subject of a node's certificate. */
export interface PeerIdentity {
  nodeId: string;
  clusterId: string;
  role: string;
}

/**
 * Returns the identity in a certificate. Throws `unauthorized` if there is no certificate, and `forbidden` if it does
 * not belong to a manager of this cluster.
 */
export function checkCertificate(
  subject: CallerSubject | undefined,
  clusterId: string,
  identify: (subject: CallerSubject) => PeerIdentity | undefined,
): PeerIdentity {
  if (subject === undefined) throw new EnxameError('unauthorized', 'raft: a manager certificate is required');
  const identity = identify(subject);
  if (identity === undefined) {
    throw new EnxameError('forbidden', 'raft: the certificate does not identify a cluster node');
  }
  if (identity.clusterId !== clusterId) {
    throw new EnxameError(
      'forbidden',
      `raft: the certificate is for another cluster (${identity.clusterId})`,
    );
  }
  if (identity.role !== 'manager') {
    throw new EnxameError(
      'forbidden',
      `raft: the certificate has the role ${identity.role}, but only managers may connect`,
    );
  }
  return identity;
}

/**
 * Throws if a node claims another node's member id. `holder` is the node that owns the id. It is undefined on a member
 * that has just joined and not received the log yet.
 */
export function checkHolder(
  member: MemberId,
  { nodeId }: Pick<PeerIdentity, 'nodeId'>,
  holder: string | undefined,
): void {
  if (holder === undefined || holder === nodeId) return;
  throw new EnxameError(
    'forbidden',
    `raft: node ${nodeId} claims member ID ${member}, but that ID belongs to node ${holder}`,
  );
}

/** Throws `failed-precondition` with the rule that is broken. */
export function checkHello(
  hello: raft.Hello | undefined,
  expected: { clusterId: string; self: MemberId; from?: MemberId; to?: MemberId },
): raft.Hello {
  if (hello === undefined) throw protocolError('the peer sent no hello message');
  if (hello.protocolVersion !== protocolVersion) {
    throw protocolError(
      `the peer speaks protocol version ${hello.protocolVersion}, this member speaks ${protocolVersion}`,
    );
  }
  if (hello.clusterId !== expected.clusterId) {
    throw protocolError(`the peer belongs to another cluster (${hello.clusterId})`);
  }
  if (hello.from === '') throw protocolError('the peer sent no member ID');
  if (hello.from === expected.self)
    throw protocolError(`the peer uses the same ID as this member (${hello.from})`);
  if (expected.from !== undefined && hello.from !== expected.from) {
    throw protocolError(`expected to reach member ${expected.from}, but reached member ${hello.from}`);
  }
  if (expected.to !== undefined && hello.to !== expected.to) {
    throw protocolError(`the peer tried to reach member ${hello.to}, but this is member ${expected.to}`);
  }
  return hello;
}
