/** The one place that sets up the X.509 library: it needs decorator metadata and a crypto provider before use. */
import type * as X509 from '@peculiar/x509';
import { webcrypto } from 'node:crypto';
import { signingKeyOf } from './signing-key.js';
import { pemOf } from './certificate-request.js';

export type { X509 };

/**
 * Loads the library on demand. It is large and only needed to create certificates, so a daemon that already has its
 * certificates starts noticeably faster without it.
 */
export async function loadX509(): Promise<typeof X509> {
  await import('reflect-metadata');
  // The package is CommonJS, so in a split bundle it has only a default export.
  const { default: x509 } = await import('@peculiar/x509');
  x509.cryptoProvider.set(webcrypto);
  return x509 as typeof X509;
}
export type CryptoKey = webcrypto.CryptoKey;
export type CryptoKeyPair = webcrypto.CryptoKeyPair;

/** ECDSA over P-256, as in SwarmKit: small, fast, and supported everywhere. */
export const keyAlgorithm = { name: 'ECDSA', namedCurve: 'P-256' } as const;
export const signingAlgorithm = { name: 'ECDSA', hash: 'SHA-256' } as const;

export function generateKeys(): Promise<CryptoKeyPair> {
  return webcrypto.subtle.generateKey(keyAlgorithm, true, ['sign', 'verify']);
}

export async function privateKeyToPem(key: CryptoKey): Promise<string> {
  return pemOf('PRIVATE KEY', Buffer.from(await webcrypto.subtle.exportKey('pkcs8', key)));
}

/** Imports a CA's key in the form that the X.509 library needs. */
export async function signingKeyFromPem(
  pem: string,
): Promise<{ key: CryptoKey; algorithm: { name: string; hash: string } }> {
  const { key, curve, hash } = signingKeyOf(pem);
  const der = key.export({ type: 'pkcs8', format: 'der' });
  const algorithm =
    curve === undefined ? { name: 'RSASSA-PKCS1-v1_5', hash } : { name: 'ECDSA', namedCurve: curve, hash };
  const imported = await webcrypto.subtle.importKey('pkcs8', der, algorithm, false, ['sign']);
  return { key: imported, algorithm: { name: algorithm.name, hash } };
}

/**
 * Returns the extension that identifies a certificate's issuer. It uses the issuer's own key identifier, if the issuer
 * has one.
 */
export async function authorityKeyIdOf(issuer: X509.X509Certificate): Promise<X509.Extension> {
  const x509 = await loadX509();
  const own = issuer.getExtension(x509.SubjectKeyIdentifierExtension);
  return own === null
    ? await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey)
    : new x509.AuthorityKeyIdentifierExtension(own.keyId);
}
