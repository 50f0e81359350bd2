/** A CA's signing key, which the user may have supplied: ECDSA on a NIST curve, or RSA. */
import { EnxameError } from '#libs/model';
import { createPrivateKey, randomBytes, type KeyObject } from 'node:crypto';

export interface SigningKey {
  key: KeyObject;
  /** As WebCrypto names it; absent for RSA. */
  curve?: string;
  hash: string;
  /** Object identifier of its signatures. */
  signatureId: string;
}

const curves: Readonly<Record<string, Required<Omit<SigningKey, 'key'>>>> = {
  prime256v1: { curve: 'P-256', hash: 'SHA-256', signatureId: '1.2.840.10045.4.3.2' },
  secp384r1: { curve: 'P-384', hash: 'SHA-384', signatureId: '1.2.840.10045.4.3.3' },
  secp521r1: { curve: 'P-521', hash: 'SHA-512', signatureId: '1.2.840.10045.4.3.4' },
};
const rsaWithSha256 = { hash: 'SHA-256', signatureId: '1.2.840.113549.1.1.11' };
const rsaBitsMin = 2048;

export function signingKeyOf(pem: string): SigningKey {
  const key = createPrivateKey(pem);
  const { namedCurve = '', modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  const curve = curves[namedCurve];
  if (key.asymmetricKeyType === 'ec' && curve !== undefined) return { key, ...curve };
  if (key.asymmetricKeyType === 'rsa' && modulusLength >= rsaBitsMin) return { key, ...rsaWithSha256 };
  throw new EnxameError(
    'invalid-argument',
    `invalid CAConfig.SigningCAKey: must be ECDSA (P-256, P-384, P-521) or RSA of ${rsaBitsMin} bits or more`,
  );
}

/**
 * Returns a serial number with 126 random bits. RFC 5280 requires a positive number of at most 20 octets, and public
 * CAs must use at least 64 random bits.
 */
export function randomSerialNumber(): Buffer {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return bytes;
}
