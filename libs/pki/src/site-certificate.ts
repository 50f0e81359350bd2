/** Issues the certificates that the gateway serves, and reads those supplied by users and ACME CAs. */
import { invalidArgument } from '#libs/model';
import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  X509Certificate,
  type KeyObject,
} from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { contextTag, der, tags } from './der.js';
import { backdateMs, type RootCa } from './root-ca.js';
import { signCertificate } from './sign-certificate.js';
import { randomSerialNumber } from './signing-key.js';
import { generateKeys, loadX509, privateKeyToPem, signingAlgorithm, signingKeyFromPem } from './x509.js';

export interface SiteCertificate {
  /** The chain, then the key. */
  pem: string;
  /** The host names and wildcards that it is valid for, in lower case. */
  subjects: string[];
  notBeforeMs: number;
  notAfterMs: number;
}

const dayMs = 24 * 3_600_000;
/** A certificate is sent to HAProxy in one command, which is limited to 16 KB. */
const pemBytesMax = 15_000;
const inputBytesMax = 64 * 1024;

/** Valid for a year: Apple's clients refuse lifetimes over 825 days even from a private CA. */
export async function issueSiteCertificate(options: {
  ca: RootCa;
  names: readonly string[];
  nowMs: number;
}): Promise<SiteCertificate> {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const certificatePem = await signCertificate({
    ...options,
    subject: [['CN', 'Enxame gateway']],
    purposes: ['server'],
    publicKey: publicKey.export({ type: 'spki', format: 'der' }),
    lifeMs: 365 * dayMs,
  });
  return siteCertificateOf([new X509Certificate(certificatePem)], privateKey);
}

/**
 * Returns another certificate for the CA's name and key, which is valid only for these domains and the names below them
 * (RFC 5280, 4.2.1.10). A client that trusts it accepts the CA's certificates for those names, and no others.
 */
export async function constrainedCaCertificate(ca: RootCa, domains: readonly string[]): Promise<string> {
  const x509 = await loadX509();
  const own = new x509.X509Certificate(ca.certificatePem);
  const { key, algorithm } = await signingKeyFromPem(ca.keyPem);
  const subtree = (tag: number, name: Buffer): Buffer => der(tags.sequence, der(tag, name));
  const permitted = domains.map((domain) => subtree(0x82, Buffer.from(domain)));
  // All IPv4 and IPv6 addresses, which a list of domains does not limit.
  const excluded = [8, 32].map((bytes) => subtree(0x87, Buffer.alloc(bytes)));
  const constraints = der(tags.sequence, der(contextTag(0), ...permitted), der(contextTag(1), ...excluded));
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: randomSerialNumber().toString('hex'),
    subject: own.subjectName,
    issuer: own.subjectName,
    notBefore: own.notBefore,
    notAfter: own.notAfter,
    publicKey: own.publicKey,
    signingKey: key,
    signingAlgorithm: algorithm,
    extensions: [...own.extensions, new x509.Extension('2.5.29.30', true, new Uint8Array(constraints))],
  });
  return `${certificate.toString('pem')}\n`;
}

/**
 * Reads a certificate, its intermediates and its key from PEM blocks in any order. Throws `invalid-argument` for anything that
 * HAProxy would refuse, because one bad file would fail its next reload. No message repeats the input.
 */
export function readSiteCertificate(text: string): SiteCertificate {
  if (text.length > inputBytesMax) throw invalidArgument(`it is larger than ${inputBytesMax} bytes`);
  const blocks = [
    ...text.matchAll(/-----BEGIN ([A-Z0-9 ]{1,40})-----((?:(?!-----)[^])*)-----END \1-----/g),
  ].map(([, label = '', body = '']) => ({
    label,
    pem: `-----BEGIN ${label}-----\n${body.replace(/\s+/g, '')}\n-----END ${label}-----\n`,
  }));
  const pems = new Set(blocks.filter(({ label }) => label === 'CERTIFICATE').map(({ pem }) => pem));
  const keyBlock = blocks.find(({ label }) => label.endsWith('PRIVATE KEY'));
  if (pems.size === 0) throw invalidArgument('it contains no PEM certificate (BEGIN CERTIFICATE)');
  if (keyBlock === undefined) throw invalidArgument('it contains no PEM private key (BEGIN PRIVATE KEY)');
  if (/ENCRYPTED PRIVATE KEY|Proc-Type:4,ENCRYPTED/.test(keyBlock.pem))
    throw invalidArgument(
      'its private key has a passphrase. Remove the passphrase with: openssl pkey -in KEY_FILE',
    );
  const key = orRefuse('its private key is damaged', () => createPrivateKey(keyBlock.pem));
  const all = [...pems].map((pem) =>
    orRefuse('one of its certificates is damaged', () => new X509Certificate(pem)),
  );
  const leaf = all.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) throw invalidArgument('the private key does not match the certificate');
  const certificate = siteCertificateOf([leaf, ...all.filter((other) => other !== leaf)], key);
  const { pem } = certificate;
  if (pem.length > pemBytesMax)
    throw invalidArgument(
      `its certificate chain and key together are too large: ${pem.length} bytes (the limit is ${pemBytesMax})`,
    );
  // Level 2 is the default of Debian's and Ubuntu's OpenSSL.
  orRefuse(
    'it is too weak for TLS: use RSA of at least 2048 bits or ECDSA, signed with SHA-256 or better',
    () => createSecureContext({ cert: pem, key: pem, ciphers: 'DEFAULT@SECLEVEL=2' }),
  );
  return certificate;
}

function orRefuse<T>(reason: string, read: () => T): T {
  try {
    return read();
  } catch {
    throw invalidArgument(reason);
  }
}

function siteCertificateOf(
  chain: readonly [X509Certificate, ...X509Certificate[]],
  key: KeyObject,
): SiteCertificate {
  const [leaf] = chain;
  const names =
    leaf.subjectAltName?.matchAll(/(?:^|, )DNS:([\w.*-]+)/g) ?? leaf.subject.matchAll(/^CN=([\w.*-]+)$/gm);
  return {
    pem: `${chain.join('')}${key.export({ type: 'pkcs8', format: 'pem' }) as string}`,
    subjects: [...names].map(([, name = '']) => name.toLowerCase()),
    notBeforeMs: Date.parse(leaf.validFrom),
    notAfterMs: Date.parse(leaf.validTo),
  };
}

/** Whether a certificate with these subjects is valid for a host name, or for all names of a wildcard. */
export function coversName(subjects: readonly string[], name: string): boolean {
  return subjects.includes(name) || subjects.includes(name.replace(/^[^.]+/, '*'));
}

/** The self-signed certificate that answers a TLS-ALPN-01 challenge (RFC 8737, 3), followed by its key. */
export async function createChallengeCertificate(options: {
  name: string;
  keyAuthorization: string;
  nowMs: number;
}): Promise<string> {
  const x509 = await loadX509();
  const keys = await generateKeys();
  const digest = createHash('sha256').update(options.keyAuthorization).digest();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    serialNumber: randomSerialNumber().toString('hex'),
    name: [{ CN: ['ACME challenge'] }],
    notBefore: new Date(options.nowMs - backdateMs),
    notAfter: new Date(options.nowMs + dayMs),
    signingAlgorithm,
    keys,
    extensions: [
      new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: options.name }]),
      new x509.Extension('1.3.6.1.5.5.7.1.31', true, new Uint8Array(der(tags.octetString, digest))),
    ],
  });
  return `${certificate.toString('pem')}\n${await privateKeyToPem(keys.privateKey)}`;
}

/**
 * Returns the ARI id of the first certificate in `pem` (RFC 9773, 4.1). Undefined if it has no authority key
 * identifier.
 */
export async function renewalIdOf(pem: string): Promise<string | undefined> {
  const x509 = await loadX509();
  const leaf = new X509Certificate(pem);
  const keyId = new x509.X509Certificate(leaf.raw).getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
  // The id uses the serial number's DER encoding, which needs a leading zero byte if the first bit is 1.
  const serial = leaf.serialNumber.replace(/^(?=[89A-F])/, '00');
  return keyId && [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}
