/**
 * Node certificates. As in SwarmKit, CN is the node id, OU the role and O the cluster id. The subject alternative names
 * are the node id, which is used to connect to the engine port, and the role, because a node connects to a manager as
 * `swarm-manager` before it knows the manager's id. So the standard TLS name check verifies both.
 */
import { EnxameError, type ClusterId, type NodeId } from '#libs/model';
import { X509Certificate } from 'node:crypto';
import { issuerIn } from './certificate-chain.js';
import type { CheckedRequest } from './certificate-request.js';
import type { RootCa } from './root-ca.js';
import { signCertificate } from './sign-certificate.js';

export type NodeRole = 'manager' | 'worker';

/** Holder of a node certificate, as its subject names it. */
export interface CertifiedIdentity {
  nodeId: NodeId;
  clusterId: ClusterId;
  role: NodeRole;
}

export const certificateLifeMsDefault = 90 * 24 * 3_600_000;
export const certificateLifeMsMin = 3_600_000;
/** A server name for which every manager's certificate is valid. */
export const managerServerName = 'swarm-manager';

export const roleUnits = { manager: 'swarm-manager', worker: 'swarm-worker' } as const satisfies Record<
  NodeRole,
  string
>;

/** Signs a node's certificate. If the CA replaced an earlier root, its cross-signed certificate is appended. */
export async function issueNodeCertificate(options: {
  ca: RootCa;
  request: CheckedRequest;
  identity: CertifiedIdentity;
  nowMs: number;
  lifeMs?: number;
}): Promise<string> {
  const { ca, identity, nowMs } = options;
  const { nodeId, clusterId } = identity;
  const role = roleUnits[identity.role];
  const lifeMs = Math.max(options.lifeMs ?? certificateLifeMsDefault, certificateLifeMsMin);
  const certificate = await signCertificate({
    ca,
    subject: [
      ['O', clusterId],
      ['OU', role],
      ['CN', nodeId],
    ],
    names: [nodeId, role],
    purposes: ['server', 'client'],
    publicKey: options.request.publicKey,
    nowMs,
    lifeMs,
  });
  return `${certificate}${ca.crossSignedPem ?? ''}`;
}

/**
 * Reads the identity from a certificate's subject, in the format of node:tls. Returns undefined if the subject does not
 * identify a node.
 */
export function identityFromSubject(subject: {
  CN?: string | string[];
  OU?: string | string[];
  O?: string | string[];
}): CertifiedIdentity | undefined {
  const role = (Object.keys(roleUnits) as NodeRole[]).find((name) => roleUnits[name] === subject.OU);
  if (!role || typeof subject.CN !== 'string' || typeof subject.O !== 'string') return undefined;
  return { nodeId: subject.CN as NodeId, clusterId: subject.O as ClusterId, role };
}

export interface CertificateFacts {
  identity: CertifiedIdentity;
  notBeforeMs: number;
  notAfterMs: number;
}

/**
 * Checks that a node certificate chains to this root, is valid now and identifies a node. Otherwise throws
 * `unauthorized` with the failed rule.
 */
export function verifyNodeCertificate(options: {
  certificatePem: string;
  rootCertificatePem: string;
  nowMs: number;
}): CertificateFacts {
  const refuse = (rule: string): never => {
    throw new EnxameError('unauthorized', `node certificate: ${rule}`);
  };
  const certificate = new X509Certificate(options.certificatePem);
  issuerIn(options.certificatePem, options.rootCertificatePem);
  const notBeforeMs = Date.parse(certificate.validFrom);
  const notAfterMs = Date.parse(certificate.validTo);
  const clock = `but the verifying node's current time is ${new Date(options.nowMs).toISOString()}`;
  if (options.nowMs < notBeforeMs) refuse(`it is not valid before ${certificate.validFrom}, ${clock}`);
  if (options.nowMs > notAfterMs) refuse(`it expired at ${certificate.validTo}, ${clock}`);
  const identity = identityFromSubject(parseSubject(certificate.subject));
  if (!identity)
    throw new EnxameError('unauthorized', 'node certificate: its subject does not identify a node');
  return { identity, notBeforeMs, notAfterMs };
}

/**
 * Identifies a node whose certificate TLS rejects because it is not valid yet. The request is signed with the
 * certificate's key, which proves that the caller has that key. Throws `unauthorized` with the failed rule if a check
 * fails.
 */
export function holderOfEarlyCertificate(options: {
  certificatePem: string;
  request: CheckedRequest;
  rootCertificatePem: string;
  nowMs: number;
}): CertifiedIdentity {
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(options.certificatePem);
  } catch (cause) {
    throw new EnxameError('unauthorized', 'node certificate: it cannot be read', { cause });
  }
  const nowMs = Math.max(options.nowMs, Date.parse(certificate.validFrom));
  const { identity } = verifyNodeCertificate({ ...options, nowMs });
  if (!certificate.publicKey.export({ type: 'spki', format: 'der' }).equals(options.request.publicKey))
    throw new EnxameError(
      'unauthorized',
      'node certificate: its key does not match the key in the certificate request',
    );
  return identity;
}

/** node:crypto gives a subject as lines of `KEY=value`. */
function parseSubject(subject: string): Record<string, string> {
  const fields: Record<string, string> = {};
  for (const line of subject.split('\n')) {
    const at = line.indexOf('=');
    if (at > 0) fields[line.slice(0, at)] = line.slice(at + 1);
  }
  return fields;
}
