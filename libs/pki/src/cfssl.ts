/**
 * Requests to external CAs and their responses, in the JSON format of CFSSL's `POST /api/v1/cfssl/sign`. A certificate
 * that does not match the request is rejected. Does no I/O.
 */
import { EnxameError } from '#libs/model';
import { X509Certificate } from 'node:crypto';
import { certificatesIn } from './certificate-chain.js';
import { subjectAndKeyOf } from './der.js';
import type { CheckedRequest } from './certificate-request.js';
import { roleUnits, verifyNodeCertificate, type CertifiedIdentity } from './node-certificate.js';
import type { RootCa } from './root-ca.js';
import { loadX509, signingKeyFromPem } from './x509.js';

export interface SigningRequest {
  certificate_request: string;
  hosts: string[];
  /** If absent, the subject of the certificate request is used. */
  subject?: { CN: string; names: { O: string; OU: string }[] };
  extensions?: { id: string; critical: boolean; value: string }[];
}

const extendedKeyUsages = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;
const basicConstraints = '2.5.29.19';

export function nodeSigningRequest(
  requestPem: string,
  { nodeId, clusterId, role }: CertifiedIdentity,
): SigningRequest {
  return {
    certificate_request: requestPem,
    hosts: [nodeId, roleUnits[role]],
    subject: { CN: nodeId, names: [{ O: clusterId, OU: roleUnits[role] }] },
  };
}

/**
 * Builds the request that asks the external CA to cross-sign the next root, so that nodes that trust only the current
 * root can verify it.
 */
export async function crossSigningRequest(root: RootCa): Promise<SigningRequest> {
  const x509 = await loadX509();
  const certificate = new x509.X509Certificate(root.certificatePem);
  const { key, algorithm } = await signingKeyFromPem(root.keyPem);
  const publicKey = await certificate.publicKey.export({ ...certificate.publicKey.algorithm, ...algorithm }, [
    'verify',
  ]);
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: certificate.subjectName,
    keys: { privateKey: key, publicKey },
    signingAlgorithm: algorithm,
  });
  const constraints = new x509.BasicConstraintsExtension(true, 0, true);
  return {
    certificate_request: `${request.toString('pem')}\n`,
    hosts: [],
    // CFSSL accepts basicConstraints from the certificate request itself only if its profile allows that. SwarmKit also
    // passes them this way.
    extensions: [
      { id: basicConstraints, critical: true, value: Buffer.from(constraints.value).toString('hex') },
    ],
  };
}

/** Returns the certificate in a CFSSL response. If there is none, throws `unavailable` with the CA's error messages. */
export function certificateInAnswer(text: string): string {
  let answer: {
    success?: unknown;
    result?: { certificate?: unknown } | null;
    errors?: { code?: unknown; message?: unknown }[] | null;
  } | null;
  try {
    answer = JSON.parse(text) as typeof answer;
  } catch (cause) {
    throw new EnxameError('unavailable', 'it returned invalid JSON', { cause });
  }
  const certificate = answer?.result?.certificate;
  if (answer?.success === true && typeof certificate === 'string') {
    const [first] = certificatesIn(certificate);
    if (first !== undefined) return first.endsWith('\n') ? first : `${first}\n`;
  }
  const errors = Array.isArray(answer?.errors) ? answer.errors : [];
  const words = errors.map((error) => String(error?.message ?? '')).filter((message) => message !== '');
  throw new EnxameError(
    'unavailable',
    words.length > 0 ? `it refused the request: ${words.join('; ')}` : 'it returned no certificate',
  );
}

/**
 * Checks a node certificate from an external CA, and returns it followed by the cross-signed root, if any. Throws with
 * the failed rule: `unauthorized` if `verifyNodeCertificate` rejects it, and `unavailable` for the other checks.
 */
export function acceptNodeCertificate(
  certificatePem: string,
  expected: { ca: RootCa; request: CheckedRequest; identity: CertifiedIdentity; nowMs: number },
): string {
  const { ca, request, identity, nowMs } = expected;
  const { nodeId, clusterId, role } = identity;
  const { identity: named } = verifyNodeCertificate({
    certificatePem,
    rootCertificatePem: ca.certificatePem,
    nowMs,
  });
  if (named.nodeId !== nodeId || named.clusterId !== clusterId || named.role !== role)
    refuse('it was issued for a different node');
  if (!subjectAndKeyOf(certificatePem).publicKey.equals(request.publicKey))
    refuse('it was issued for a different key');
  const certificate = new X509Certificate(certificatePem);
  for (const name of [nodeId, roleUnits[role]]) {
    if (certificate.checkHost(name, { subject: 'never' }) === undefined)
      refuse(`its subject alternative names do not include ${name}`);
  }
  // Node's types omit that this can be undefined. A certificate without the extension allows every use.
  const keyUsage: string[] | undefined = certificate.keyUsage;
  for (const [end, usage] of Object.entries(extendedKeyUsages)) {
    if (keyUsage?.includes(usage) === false) refuse(`it cannot be used by a TLS ${end} (extendedKeyUsage)`);
  }
  return `${certificatePem}${ca.crossSignedPem ?? ''}`;
}

/** Checks and returns the next root's certificate as cross-signed by the current root. */
export function acceptCrossSigned(certificatePem: string, roots: { by: RootCa; root: RootCa }): string {
  const certificate = new X509Certificate(certificatePem);
  const by = new X509Certificate(roots.by.certificatePem);
  const [asked, got] = [subjectAndKeyOf(roots.root.certificatePem), subjectAndKeyOf(certificatePem)];
  if (!certificate.ca) refuse('it is not a CA certificate (basicConstraints)');
  if (!certificate.checkIssued(by) || !certificate.verify(by.publicKey))
    refuse('it was not signed by the current root CA');
  // Roots often have the same name. Without a key identifier, this certificate would look self-issued, and every chain
  // would end at it.
  if (certificate.checkIssued(certificate)) refuse('it has no key identifier (subjectKeyIdentifier)');
  if (!asked.publicKey.equals(got.publicKey) || !asked.subject.equals(got.subject))
    refuse('it was issued for a different subject or key');
  return certificatePem;
}

function refuse(rule: string): never {
  throw new EnxameError('unavailable', `invalid certificate: ${rule}`);
}
