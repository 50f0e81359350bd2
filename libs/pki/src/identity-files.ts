/**
 * A node's identity on disk. The key, the certificate chain and the root certificate are in one file, so that a crash
 * during a renewal can never leave a key that does not match its certificate.
 */
import { makeFolderSync, readIfPresent, replaceDurablySync } from '#libs/files';
import { EnxameError, isEnxameError } from '#libs/model';
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { verifyNodeCertificate, type CertificateFacts } from './node-certificate.js';
import { parseUnlockKey } from './unlock-key.js';

export interface NodeIdentity extends CertificateFacts {
  keyPem: string;
  certificatePem: string;
  rootCertificatePem: string;
}

const identityFile = 'certificates/node-identity.pem';
const sealedKeyBegin = '-----BEGIN ENCRYPTED PRIVATE KEY-----';
const pendingKeyFile = 'certificates/pending-key.pem';

type Pems = Pick<NodeIdentity, 'keyPem' | 'certificatePem' | 'rootCertificatePem'>;

export type StoredIdentity =
  | { kind: 'open'; facts: CertificateFacts; identity: NodeIdentity }
  /** The private key is encrypted. `open` throws `unauthorized` if it is given the wrong unlock key. */
  | { kind: 'sealed'; facts: CertificateFacts; open(unlockKey: string): NodeIdentity };

/**
 * Reads the node's identity. Returns undefined if the node has none yet, and throws `data-damaged` if the file is
 * incomplete or invalid. An expired identity is still returned, so that the node can be told to renew it or to join
 * again.
 */
export function readStoredIdentity(stateDir: string): StoredIdentity | undefined {
  const file = join(stateDir, identityFile);
  const text = readIfPresent(file);
  if (text === undefined) return undefined;
  const [keyPem, ...certificates] =
    text.match(/-----BEGIN [A-Z ]+-----[\s\S]+?-----END [A-Z ]+-----\n?/g) ?? [];
  const rootCertificatePem = certificates.pop();
  if (!keyPem || !rootCertificatePem || certificates.length === 0) {
    throw new EnxameError(
      'data-damaged',
      `${file}: the file is incomplete: it must contain the node's private key, its certificate and the root certificate`,
    );
  }
  const pems = { keyPem, certificatePem: certificates.join(''), rootCertificatePem };
  if (keyPem.startsWith(sealedKeyBegin)) {
    const facts = factsOf(pems, file);
    return {
      kind: 'sealed',
      facts,
      open: (unlockKey) => identityFrom({ ...pems, keyPem: unsealed(keyPem, unlockKey, file) }, file),
    };
  }
  const identity = identityFrom(pems, file);
  return { kind: 'open', facts: identity, identity };
}

/** Like `readStoredIdentity`, but throws `failed-precondition` if the key is sealed. */
export function readNodeIdentity(stateDir: string): NodeIdentity | undefined {
  const stored = readStoredIdentity(stateDir);
  if (stored?.kind !== 'sealed') return stored?.identity;
  throw new EnxameError(
    'failed-precondition',
    `${join(stateDir, identityFile)}: cannot read the node's private key: autolock is on, so the key is encrypted with the unlock key`,
  );
}

/**
 * Tries the unlock keys in order, and returns the identity with the key that worked, or undefined if none did. An
 * identity that is not sealed needs no key.
 */
export function openIdentity(
  stored: StoredIdentity,
  unlockKeys: Iterable<string>,
): { identity: NodeIdentity; unlockKey: string | undefined } | undefined {
  if (stored.kind === 'open') return { identity: stored.identity, unlockKey: undefined };
  for (const unlockKey of unlockKeys) {
    try {
      return { identity: stored.open(unlockKey), unlockKey };
    } catch (error) {
      if (!isEnxameError(error) || error.code !== 'unauthorized') throw error;
    }
  }
  return undefined;
}

function invalidIdentity(where: string, cause: unknown): EnxameError {
  const message = `${where}: invalid node identity: a certificate or the private key is not valid`;
  return new EnxameError('data-damaged', message, { cause });
}

function factsOf(pems: Omit<Pems, 'keyPem'>, where: string): CertificateFacts {
  try {
    // Verify as of the certificate's start time, because an expired certificate still identifies the node.
    const nowMs = Date.parse(new X509Certificate(pems.certificatePem).validFrom);
    return verifyNodeCertificate({ ...pems, nowMs });
  } catch (error) {
    throw invalidIdentity(where, error);
  }
}

function identityFrom(pems: Pems, where: string): NodeIdentity {
  const facts = factsOf(pems, where);
  try {
    const certificate = new X509Certificate(pems.certificatePem);
    const { keyPem, certificatePem, rootCertificatePem } = pems;
    const fits = certificate.checkPrivateKey(createPrivateKey(keyPem));
    if (fits) return { keyPem, certificatePem, rootCertificatePem, ...facts };
  } catch (error) {
    throw invalidIdentity(where, error);
  }
  throw new EnxameError(
    'data-damaged',
    `${where}: invalid node identity: the private key does not match the certificate`,
  );
}

/**
 * Encrypts the key as standard PKCS#8. The passphrase has 256 random bits, so the speed of guessing does not matter.
 */
function sealed(keyPem: string, unlockKey: string): string {
  const cipher = { cipher: 'aes-256-cbc', passphrase: parseUnlockKey(unlockKey) };
  return createPrivateKey(keyPem).export({ type: 'pkcs8', format: 'pem', ...cipher }) as string;
}

function unsealed(keyPem: string, unlockKey: string, where: string): string {
  try {
    const key = createPrivateKey({ key: keyPem, passphrase: parseUnlockKey(unlockKey) });
    return key.export({ type: 'pkcs8', format: 'pem' }) as string;
  } catch (cause) {
    throw new EnxameError(
      'unauthorized',
      `${where}: the node's private key is locked with a different unlock key`,
      {
        cause,
      },
    );
  }
}

/**
 * Writes the identity atomically with mode 0600, and removes the pending key. The private key is sealed if `unlockKey`
 * is given.
 */
export function writeNodeIdentity(stateDir: string, pems: Pems, unlockKey?: string): NodeIdentity {
  const file = join(stateDir, identityFile);
  const identity = identityFrom(pems, 'the issued certificate');
  const ended = (pem: string): string => (pem.endsWith('\n') ? pem : `${pem}\n`);
  const keyPem = unlockKey === undefined ? pems.keyPem : sealed(pems.keyPem, unlockKey);
  writeAtomically(file, ended(keyPem) + ended(pems.certificatePem) + ended(pems.rootCertificatePem));
  rmSync(join(stateDir, pendingKeyFile), { force: true });
  return identity;
}

/** Reads the key of a join in progress. It is kept until the join completes, so that a retry joins as the same node. */
export function readPendingKey(stateDir: string): string | undefined {
  return readIfPresent(join(stateDir, pendingKeyFile));
}

export function writePendingKey(stateDir: string, keyPem: string): void {
  writeAtomically(join(stateDir, pendingKeyFile), keyPem);
}

/** Writes the file durably with mode 0600, and creates its directory if needed. */
export function writeAtomically(file: string, text: string): void {
  makeFolderSync(dirname(file));
  replaceDurablySync(file, text);
}
