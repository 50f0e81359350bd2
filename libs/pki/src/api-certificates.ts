/**
 * The two certificates of the HTTPS API: a manager's server certificate, and the client certificate that carries a
 * Docker context's token.
 */
import { isIP } from 'node:net';
import { backdateMs, type RootCa } from './root-ca.js';
import { randomSerialNumber } from './signing-key.js';
import {
  authorityKeyIdOf,
  generateKeys,
  loadX509,
  privateKeyToPem,
  signingAlgorithm,
  signingKeyFromPem,
} from './x509.js';

export interface KeyAndCertificate {
  keyPem: string;
  certificatePem: string;
}

const dayMs = 24 * 3_600_000;
const serverLifeMs = 30 * dayMs;
/**
 * The life of a token's certificate. It is long because the cluster, not the certificate, decides when the token
 * expires.
 */
const tokenLifeMs = 20 * 365 * dayMs;
const tokenScheme = 'enxame-token:';

/**
 * Issues a manager's HTTPS certificate. It is valid only for servers and does not identify a node, so it grants no
 * access to the cluster's internal ports.
 */
export async function issueApiCertificate(options: {
  ca: RootCa;
  /** Host names and IP addresses. */
  names: readonly string[];
  nowMs: number;
}): Promise<KeyAndCertificate> {
  const { ca, names, nowMs } = options;
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(ca.certificatePem);
  const { key, algorithm } = await signingKeyFromPem(ca.keyPem);
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: randomSerialNumber().toString('hex'),
    subject: [{ CN: ['Enxame API'] }],
    issuer: issuer.subjectName,
    notBefore: new Date(nowMs - backdateMs),
    notAfter: new Date(Math.min(nowMs + serverLifeMs, issuer.notAfter.getTime())),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey: key,
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value })),
      ),
      await authorityKeyIdOf(issuer),
    ],
  });
  return {
    keyPem: await privateKeyToPem(keys.privateKey),
    certificatePem: `${certificate.toString('pem')}\n${ca.crossSignedPem ?? ''}`,
  };
}

/**
 * Wraps an API token in a self-signed client certificate, which TLS 1.3 sends encrypted. A Docker context can hold a
 * certificate but no header, and `HttpHeaders` in the CLI's configuration would send the token to every daemon. The
 * signature proves nothing, and the certificate is as secret as the token.
 */
export async function createTokenCertificate(token: string, nowMs: number): Promise<KeyAndCertificate> {
  const x509 = await loadX509();
  const keys = await generateKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: randomSerialNumber().toString('hex'),
    name: [{ CN: ['Enxame API token'] }],
    notBefore: new Date(nowMs - backdateMs),
    notAfter: new Date(nowMs + tokenLifeMs),
    signingAlgorithm,
    keys,
    extensions: [
      new x509.SubjectAlternativeNameExtension([{ type: 'url', value: tokenScheme + token }]),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
      await x509.AuthorityKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return {
    keyPem: await privateKeyToPem(keys.privateKey),
    certificatePem: `${certificate.toString('pem')}\n`,
  };
}

/** `subjectAltName` is in the format of node:tls. */
export function tokenInCertificate(subjectAltName: string | undefined): string | undefined {
  const prefix = `URI:${tokenScheme}`;
  return subjectAltName?.startsWith(prefix) ? subjectAltName.slice(prefix.length) : undefined;
}
