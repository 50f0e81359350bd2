/**
 * API tokens: `ENXTKN-1-<fingerprint of the cluster's CA>-<secret>`, both in hex. As with a join token, the client can
 * verify the server before it sends the secret.
 */
import { createHash } from 'node:crypto';
import { certificateDer } from './root-ca.js';

export const apiTokenSecretBytes = 32;
const tokenPattern = /^ENXTKN-1-([0-9a-f]{64})-[0-9a-f]{64}$/;

/** `sha256:HEX` of the certificate's DER form, as `openssl x509 -fingerprint -sha256` computes it. */
export function caFingerprint(certificatePem: string): string {
  return `sha256:${createHash('sha256').update(certificateDer(certificatePem)).digest('hex')}`;
}

export function createApiToken(rootCertificatePem: string, secret: Uint8Array): string {
  const fingerprint = caFingerprint(rootCertificatePem).slice('sha256:'.length);
  return `ENXTKN-1-${fingerprint}-${Buffer.from(secret).toString('hex')}`;
}

/** Undefined if the text is not a token. */
export function parseApiToken(text: string): { caFingerprint: string } | undefined {
  const match = tokenPattern.exec(text);
  return match === null ? undefined : { caFingerprint: `sha256:${match[1]}` };
}

/** Returns the hash that the cluster stores. The secret is 256 random bits, so a slow hash would add nothing. */
export function hashApiToken(token: string): string {
  return createHash('sha256').update(token).digest('hex');
}
