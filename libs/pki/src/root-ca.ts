import type { CaCertificate } from '#libs/model';
import { EnxameError } from '#libs/model';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { certificatesIn } from './certificate-chain.js';
import {
  authorityKeyIdOf,
  generateKeys,
  loadX509,
  privateKeyToPem,
  signingAlgorithm,
  signingKeyFromPem,
} from './x509.js';
import { randomSerialNumber } from './signing-key.js';

/** If this root replaced another, `crossSignedPem` is its certificate as signed by the previous root. */
export type RootCa = CaCertificate;

export const rootCaLifeYears = 20;
/**
 * The minimum remaining life of a root that the user supplies, as in SwarmKit. A root must outlive many node
 * certificates.
 */
export const rootCaLifeMsMin = 365 * 24 * 3_600_000;
/** Certificates are backdated by this much, because the clocks of nodes differ. */
export const backdateMs = 3_600_000;

/**
 * Returns the start of a CA's validity: a date before this software existed. The clock may be far ahead when the CA is
 * created, and its certificate cannot be renewed. A clock that shows an even earlier date is certainly wrong.
 */
function caStartOf(nowMs: number): Date {
  return new Date(Math.min(nowMs - backdateMs, Date.UTC(2025, 0, 1)));
}

/**
 * Creates the cluster's certificate authority. As in SwarmKit, it uses P-256, lasts 20 years and has the default CN
 * `swarm-ca`.
 */
export async function createRootCa(options: { nowMs: number; name?: string }): Promise<RootCa> {
  const keys = await generateKeys();
  const notAfter = new Date(options.nowMs);
  notAfter.setUTCFullYear(notAfter.getUTCFullYear() + rootCaLifeYears);
  const x509 = await loadX509();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: randomSerialNumber().toString('hex'),
    name: [{ CN: [options.name ?? 'swarm-ca'] }],
    notBefore: caStartOf(options.nowMs),
    notAfter,
    signingAlgorithm,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 1, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return {
    certificatePem: `${certificate.toString('pem')}\n`,
    keyPem: await privateKeyToPem(keys.privateKey),
  };
}

/**
 * Checks a certificate and key that are supplied as the cluster's next root. Throws `invalid-argument` with the Docker
 * API field and the failed rule. The message never contains the key.
 */
export async function checkRootCa(given: {
  certificatePem: string;
  /** Empty if an external CA signs. */
  keyPem: string;
  nowMs: number;
}): Promise<RootCa> {
  const refuse = (field: 'SigningCACert' | 'SigningCAKey', rule: string, cause?: unknown): never => {
    throw new EnxameError('invalid-argument', `invalid CAConfig.${field}: ${rule}`, { cause });
  };
  const pems = certificatesIn(given.certificatePem);
  if (pems.length !== 1) refuse('SigningCACert', `must contain one PEM certificate, found ${pems.length}`);
  const x509 = await loadX509();
  let certificate: InstanceType<typeof x509.X509Certificate>;
  let openssl: X509Certificate;
  try {
    openssl = new X509Certificate(pems[0] ?? '');
    certificate = new x509.X509Certificate(openssl.raw);
  } catch (error) {
    return refuse('SigningCACert', 'it cannot be read', error);
  }
  const constraints = certificate.getExtension(x509.BasicConstraintsExtension);
  const usages = certificate.getExtension(x509.KeyUsagesExtension)?.usages;
  if (constraints?.ca !== true) refuse('SigningCACert', 'it is not a CA certificate (basicConstraints)');
  // The next rotation cross-signs the new root, which makes that root an intermediate CA below this one.
  if (constraints?.pathLength === 0)
    refuse(
      'SigningCACert',
      'the certificate must allow intermediate CAs so that the root CA can be rotated later, but it has pathlen 0',
    );
  if (usages !== undefined && (usages & x509.KeyUsageFlags.keyCertSign) === 0)
    refuse('SigningCACert', 'it is not allowed to sign certificates (keyUsage)');
  if (!openssl.checkIssued(openssl) || !openssl.verify(openssl.publicKey))
    refuse('SigningCACert', 'it is not self-signed');
  if (Date.parse(openssl.validFrom) > given.nowMs)
    refuse(
      'SigningCACert',
      `the certificate is not valid before ${openssl.validFrom}, but the manager's current time is ${new Date(given.nowMs).toISOString()}`,
    );
  if (Date.parse(openssl.validTo) < given.nowMs + rootCaLifeMsMin)
    refuse(
      'SigningCACert',
      `it expires too soon, at ${openssl.validTo}: it must be valid for at least a year`,
    );
  const certificatePem = `${certificate.toString('pem')}\n`;
  if (given.keyPem === '') return { certificatePem, keyPem: '' };
  try {
    const key = createPrivateKey(given.keyPem);
    if (!openssl.checkPrivateKey(key)) refuse('SigningCAKey', 'it does not match the certificate');
    await signingKeyFromPem(given.keyPem);
    const keyPem = key.export({ type: 'pkcs8', format: 'pem' }) as string;
    return { certificatePem, keyPem };
  } catch (error) {
    if (error instanceof EnxameError) throw error;
    return refuse('SigningCAKey', 'it cannot be read as an unencrypted PEM key', error);
  }
}

/** Signs the new root's key with the old root, for nodes that trust only the old root. */
export async function crossSign(options: { by: RootCa; nowMs: number; root: RootCa }): Promise<string> {
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(options.by.certificatePem);
  const root = new x509.X509Certificate(options.root.certificatePem);
  const { key, algorithm } = await signingKeyFromPem(options.by.keyPem);
  const keyId = root.getExtension(x509.SubjectKeyIdentifierExtension);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: randomSerialNumber().toString('hex'),
    subject: root.subjectName,
    issuer: issuer.subjectName,
    notBefore: caStartOf(options.nowMs),
    notAfter: new Date(Math.min(root.notAfter.getTime(), issuer.notAfter.getTime())),
    signingAlgorithm: algorithm,
    publicKey: root.publicKey,
    signingKey: key,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      ...(keyId === null ? [] : [keyId]),
      await authorityKeyIdOf(issuer),
    ],
  });
  return `${certificate.toString('pem')}\n`;
}

/** Returns the certificate's DER bytes, from which the hash in join tokens is computed. */
export function certificateDer(certificatePem: string): Buffer {
  return new X509Certificate(certificatePem).raw;
}
