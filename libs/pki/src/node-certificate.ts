/**
 * Node certificates: CN = node id, OU = role, O = cluster id, as SwarmKit's. The subject alternative names are the
 * node id (the engine port is reached by it) and the role (a manager is reached as `swarm-manager` before its id is
 * known), so that TLS's own name check does the work.
 */
import { EnxameError, type ClusterId, type NodeId } from '#libs/model';
import { sign, X509Certificate, type KeyObject } from 'node:crypto';
import { promisify } from 'node:util';
import { issuerIn } from './certificate-chain.js';
import { pemOf, type CheckedRequest } from './certificate-request.js';
import { contextTag, der, derBits, derObjectId, derTime, keyIdOf, subjectAndKeyOf, tags } from './der.js';
import { backdateMs, type RootCa } from './root-ca.js';
import { randomSerialNumber, signingKeyOf } from './signing-key.js';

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

/** Parsed key of a CA, and what all its certificates have in common. Parsing costs as much as a signature, so it is kept for all nodes. */
interface Signer {
  key: KeyObject;
  hash: string;
  /** AlgorithmIdentifier of its signatures. */
  algorithm: Buffer;
  issuer: Buffer;
  notAfterMs: number;
  authorityKeyId: Buffer;
}

let lastSigner: { ca: Pick<RootCa, 'certificatePem' | 'keyPem'>; signer: Signer } | undefined;

function signerOf(ca: RootCa): Signer {
  const { certificatePem, keyPem } = ca;
  if (lastSigner?.ca.certificatePem !== certificatePem || lastSigner.ca.keyPem !== keyPem)
    lastSigner = { ca: { certificatePem, keyPem }, signer: readSigner(ca) };
  return lastSigner.signer;
}

function readSigner({ certificatePem, keyPem }: RootCa): Signer {
  const { key, hash, signatureId } = signingKeyOf(keyPem);
  const parameters = key.asymmetricKeyType === 'rsa' ? [der(tags.null)] : [];
  return {
    key,
    hash,
    algorithm: der(tags.sequence, derObjectId(signatureId), ...parameters),
    issuer: subjectAndKeyOf(certificatePem).subject,
    notAfterMs: Date.parse(new X509Certificate(certificatePem).validTo),
    authorityKeyId: extension('2.5.29.35', der(tags.sequence, der(0x80, keyIdOf(certificatePem)))),
  };
}

function extension(id: string, value: Buffer, isCritical = false): Buffer {
  const critical = isCritical ? [der(tags.boolean, Buffer.of(0xff))] : [];
  return der(tags.sequence, derObjectId(id), ...critical, der(tags.octetString, value));
}

const serverAuth = derObjectId('1.3.6.1.5.5.7.3.1');
const clientAuth = derObjectId('1.3.6.1.5.5.7.3.2');
/** What every node's certificate may be used for: basicConstraints (no CA), keyUsage (digitalSignature), extendedKeyUsage. */
const uses = [
  extension('2.5.29.19', der(tags.sequence), true),
  extension('2.5.29.15', der(tags.bitString, Buffer.of(7, 0x80)), true),
  extension('2.5.29.37', der(tags.sequence, serverAuth, clientAuth)),
];
const attributes = {
  O: derObjectId('2.5.4.10'),
  OU: derObjectId('2.5.4.11'),
  CN: derObjectId('2.5.4.3'),
};

function nameOf(parts: readonly [keyof typeof attributes, string][]): Buffer {
  const sets = parts.map(([name, value]) =>
    der(tags.set, der(tags.sequence, attributes[name], der(tags.utf8String, Buffer.from(value)))),
  );
  return der(tags.sequence, ...sets);
}

const signLater = promisify(sign);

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
  const { key, hash, algorithm, issuer, notAfterMs, authorityKeyId } = signerOf(ca);
  // A dNSName, [2] of GeneralName.
  const names = [nodeId, role].map((name) => der(0x82, Buffer.from(name)));
  const body = der(
    tags.sequence,
    der(contextTag(0), der(tags.integer, Buffer.of(2))),
    der(tags.integer, randomSerialNumber()),
    algorithm,
    issuer,
    // A node's certificate never outlives the root that signed it.
    der(tags.sequence, derTime(nowMs - backdateMs), derTime(Math.min(nowMs + lifeMs, notAfterMs))),
    nameOf([
      ['O', clusterId],
      ['OU', role],
      ['CN', nodeId],
    ]),
    options.request.publicKey,
    der(
      contextTag(3),
      der(tags.sequence, ...uses, extension('2.5.29.17', der(tags.sequence, ...names)), authorityKeyId),
    ),
  );
  const signature = await signLater(hash, body, key);
  const certificate = der(tags.sequence, body, algorithm, derBits(signature));
  return `${pemOf('CERTIFICATE', certificate)}${ca.crossSignedPem ?? ''}`;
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
  const clock = `and this clock says ${new Date(options.nowMs).toISOString()}`;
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
    throw new EnxameError('unauthorized', 'node certificate: the request is for another key');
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
