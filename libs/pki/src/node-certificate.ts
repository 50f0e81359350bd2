/**
 * Node certificates: CN = node id, OU = role, O = cluster id, as SwarmKit's. The subject alternative names are the
 * node id (the engine port is reached by it) and the role (a manager is reached as `swarm-manager` before its id is
 * known), so that TLS's own name check does the work.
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
/** The name every manager's certificate answers to. */
export const managerServerName = 'swarm-manager';

export const roleUnits = { manager: 'swarm-manager', worker: 'swarm-worker' } as const satisfies Record<
  NodeRole,
  string
>;

/** Signs a node's certificate; where the CA replaced another one, the certificate that leads there follows it. */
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

/** Reads the identity out of a certificate's subject, as node:tls gives it. Undefined when it is not a node's. */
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
 * Checks that a node certificate was signed by this root, or leads to it, is valid now and names a node.
 * `unauthorized` with the failed rule otherwise.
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
 * Identifies a node whose certificate TLS refuses because it is not valid yet. The request, which is signed by the certificate's
 * own key, proves that the caller holds it. `unauthorized` with the failed rule otherwise.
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
