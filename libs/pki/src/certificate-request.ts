/** Certificate requests of nodes (PKCS#10, RFC 2986), which nodes create and managers check. */
import { EnxameError } from '#libs/model';
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  sign,
  verify,
} from 'node:crypto';
import {
  bitsOf,
  contextTag,
  der,
  derBits,
  derObjectId,
  dnsNamesExtension,
  elementsOf,
  membersOf,
  tags,
} from './der.js';

export const requestBytesMax = 16 * 1024;

const extensionRequest = derObjectId('1.2.840.113549.1.9.14');
const ecdsaWithSha256 = derObjectId('1.2.840.10045.4.3.2');
/** Maps each accepted signature algorithm, as DER in hex, to its hash. */
const hashes: Readonly<Record<string, string>> = {
  [ecdsaWithSha256.toString('hex')]: 'sha256',
  [derObjectId('1.2.840.10045.4.3.3').toString('hex')]: 'sha384',
  [derObjectId('1.2.840.10045.4.3.4').toString('hex')]: 'sha512',
};

export function pemOf(label: string, bytes: Buffer): string {
  const lines = bytes.toString('base64').match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`;
}

/**
 * Creates a signed certificate request for the host `names`, if any. Generates a private key unless one is given. The
 * subject is left to the issuer.
 */
export async function createCertificateRequest(
  existingKeyPem?: string,
  names: readonly string[] = [],
): Promise<{ keyPem: string; requestPem: string }> {
  const key =
    existingKeyPem === undefined || existingKeyPem === ''
      ? generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey
      : createPrivateKey(existingKeyPem);
  const publicKey = createPublicKey(key).export({ type: 'spki', format: 'der' });
  const version = der(tags.integer, Buffer.of(0));
  const attributes =
    names.length === 0
      ? []
      : [der(tags.sequence, extensionRequest, der(tags.set, der(tags.sequence, dnsNamesExtension(names))))];
  const info = der(tags.sequence, version, der(tags.sequence), publicKey, der(contextTag(0), ...attributes));
  const request = der(
    tags.sequence,
    info,
    der(tags.sequence, ecdsaWithSha256),
    derBits(sign('sha256', info, key)),
  );
  return {
    keyPem: existingKeyPem || (key.export({ type: 'pkcs8', format: 'pem' }) as string),
    requestPem: pemOf('CERTIFICATE REQUEST', request),
  };
}

/** A request with a valid signature, which proves that its sender has the private key. */
export interface CheckedRequest {
  requestPem: string;
  /** SubjectPublicKeyInfo. */
  publicKey: Buffer;
  /** 16 bytes that identify the key. Two requests with the same key come from the same node. */
  fingerprint: Buffer;
}

/**
 * Parses a PKCS#10 request. Throws `invalid-argument` if it is malformed, has an invalid signature, or is not for a
 * P-256 key.
 */
export async function checkCertificateRequest(requestPem: string): Promise<CheckedRequest> {
  if (Buffer.byteLength(requestPem) > requestBytesMax) throw refusal(`larger than ${requestBytesMax} bytes`);
  try {
    const [, text = ''] =
      /-----BEGIN (?:NEW )?CERTIFICATE REQUEST-----([^-]+)-----END/.exec(requestPem) ?? [];
    const [request, ...more] = elementsOf(Buffer.from(text, 'base64'));
    const [info, algorithm, signature] = membersOf(request);
    const publicKey = membersOf(info)[2]?.raw;
    if (info === undefined || publicKey === undefined || more.length > 0)
      throw new Error('fields are missing');
    const key = createPublicKey({ key: publicKey, format: 'der', type: 'spki' });
    if (key.asymmetricKeyType !== 'ec' || key.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
      throw refusal('the key must be ECDSA P-256');
    const hash = hashes[membersOf(algorithm)[0]?.raw.toString('hex') ?? ''];
    if (hash === undefined || !verify(hash, info.raw, key, bitsOf(signature)))
      throw refusal('the signature does not match');
    const fingerprint = createHash('sha256').update(publicKey).digest().subarray(0, 16);
    return { requestPem, publicKey, fingerprint };
  } catch (error) {
    if (error instanceof EnxameError) throw error;
    throw refusal('cannot be read', error);
  }
}

function refusal(rule: string, cause?: unknown): EnxameError {
  return new EnxameError('invalid-argument', `certificate request: ${rule}`, { cause });
}
