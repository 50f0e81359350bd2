/** Signs the certificates of nodes and sites. Written in plain DER, because a cluster may need thousands at once. */
import { sign, X509Certificate, type KeyObject } from 'node:crypto';
import { promisify } from 'node:util';
import { pemOf } from './certificate-request.js';
import {
  contextTag,
  der,
  derBits,
  derObjectId,
  derTime,
  dnsNamesExtension,
  extension,
  keyIdOf,
  subjectAndKeyOf,
  tags,
} from './der.js';
import { backdateMs, type RootCa } from './root-ca.js';
import { randomSerialNumber, signingKeyOf } from './signing-key.js';

/**
 * A CA's parsed key, and the fields that all its certificates share. Parsing costs as much as a signature, so the
 * result is cached.
 */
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

const purposeIds = { server: derObjectId('1.3.6.1.5.5.7.3.1'), client: derObjectId('1.3.6.1.5.5.7.3.2') };
/** basicConstraints (not a CA) and keyUsage (digitalSignature). */
const leafExtensions = [
  extension('2.5.29.19', der(tags.sequence), true),
  extension('2.5.29.15', der(tags.bitString, Buffer.of(7, 0x80)), true),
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

/** Returns PEM. The certificate never outlives the CA. `publicKey` is a SubjectPublicKeyInfo. */
export async function signCertificate(options: {
  ca: RootCa;
  subject: readonly [keyof typeof attributes, string][];
  names: readonly string[];
  purposes: readonly (keyof typeof purposeIds)[];
  publicKey: Buffer;
  nowMs: number;
  lifeMs: number;
}): Promise<string> {
  const { nowMs, lifeMs } = options;
  const { key, hash, algorithm, issuer, notAfterMs, authorityKeyId } = signerOf(options.ca);
  const purposes = extension(
    '2.5.29.37',
    der(tags.sequence, ...options.purposes.map((name) => purposeIds[name])),
  );
  const body = der(
    tags.sequence,
    der(contextTag(0), der(tags.integer, Buffer.of(2))),
    der(tags.integer, randomSerialNumber()),
    algorithm,
    issuer,
    der(tags.sequence, derTime(nowMs - backdateMs), derTime(Math.min(nowMs + lifeMs, notAfterMs))),
    nameOf(options.subject),
    options.publicKey,
    der(
      contextTag(3),
      der(tags.sequence, ...leafExtensions, purposes, dnsNamesExtension(options.names), authorityKeyId),
    ),
  );
  const signature = await signLater(hash, body, key);
  return pemOf('CERTIFICATE', der(tags.sequence, body, algorithm, derBits(signature)));
}
