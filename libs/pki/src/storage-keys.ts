/**
 * The keys that encrypt a manager's log and snapshots, stored in `storage-keys.json` in the node's state directory.
 * With autolock on, they are sealed (AES-256-GCM) under a key derived (HKDF-SHA-256) from the cluster's unlock key and
 * a random salt, so nothing on the node's disk can open them.
 *
 * The node's private key is also sealed with the unlock key, in another file that is always written after this one. So
 * this file also holds the earlier unlock keys: even after a crash between the two writes, a key that opens this file
 * gives access to the other.
 */
import { readIfPresent } from '#libs/files';
import { EnxameError } from '#libs/model';
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { writeAtomically } from './identity-files.js';
import { parseUnlockKey } from './unlock-key.js';

export interface StorageKey {
  /** Not secret. */
  id: string;
  /** 32 bytes. */
  key: Buffer;
}

export interface KeyRing {
  /** The first key encrypts new data. */
  keys: readonly StorageKey[];
  /** Newest first. */
  earlierUnlockKeys: readonly string[];
}

export type StorageKeys =
  | ({ kind: 'open' } & KeyRing)
  /** Given the wrong key, `open` throws `invalid-argument` with Docker's message. */
  | { kind: 'locked'; open(unlockKey: string): KeyRing };

export const storageKeysFile = 'storage-keys.json';
const format = 1;
const algorithm = 'aes-256-gcm';
const tagBytes = 16;
const wrongKey = 'swarm could not be unlocked: invalid key provided';

interface Stored {
  format: typeof format;
  keys?: { id: string; key: string }[];
  earlierUnlockKeys?: string[];
  sealed?: Sealed;
  sealedUnlockKeys?: Sealed;
}

/** JSON encrypted with the unlock key. All fields are base64. */
interface Sealed {
  salt: string;
  nonce: string;
  keys: string;
}

export function makeStorageKey(): StorageKey {
  return { id: randomBytes(8).toString('hex'), key: randomBytes(32) };
}

/** Returns undefined if there are no keys yet. Throws `data-damaged` if the file is incomplete or invalid. */
export function readStorageKeys(stateDir: string): StorageKeys | undefined {
  return readStorageKeysFile(join(stateDir, storageKeysFile));
}

export function readStorageKeysFile(file: string): StorageKeys | undefined {
  const text = readIfPresent(file);
  if (text === undefined) return undefined;
  const stored = parseStored(text, file);
  const { keys, earlierUnlockKeys = [], sealed, sealedUnlockKeys } = stored;
  if (keys !== undefined) return { kind: 'open', keys: keys.map(decode), earlierUnlockKeys };
  if (sealed === undefined) throw new EnxameError('data-damaged', `${file}: it contains no keys`);
  return {
    kind: 'locked',
    open: (unlockKey) => ({
      keys: unseal<{ id: string; key: string }[]>(sealed, unlockKey).map(decode),
      earlierUnlockKeys: sealedUnlockKeys === undefined ? [] : unseal<string[]>(sealedUnlockKeys, unlockKey),
    }),
  };
}

/** Writes the file atomically with mode 0600. If an unlock key is given, all keys are sealed with it. */
export function writeStorageKeys(
  stateDir: string,
  { keys, earlierUnlockKeys }: KeyRing,
  unlockKey: string | undefined,
): void {
  const plain = keys.map(({ id, key }) => ({ id, key: key.toString('base64') }));
  const stored: Stored =
    unlockKey === undefined
      ? { format, keys: plain, earlierUnlockKeys: [...earlierUnlockKeys] }
      : {
          format,
          sealed: seal(plain, unlockKey),
          sealedUnlockKeys: seal(earlierUnlockKeys, unlockKey),
        };
  writeAtomically(join(stateDir, storageKeysFile), `${JSON.stringify(stored, null, 2)}\n`);
}

function seal(value: unknown, unlockKey: string): Sealed {
  const [salt, nonce] = [randomBytes(32), randomBytes(12)];
  const cipher = createCipheriv(algorithm, wrappingKey(unlockKey, salt), nonce);
  const sealed = Buffer.concat([
    cipher.update(JSON.stringify(value), 'utf8'),
    cipher.final(),
    cipher.getAuthTag(),
  ]);
  return { salt: salt.toString('base64'), nonce: nonce.toString('base64'), keys: sealed.toString('base64') };
}

function unseal<Value>(sealed: Sealed, unlockKey: string): Value {
  const nonce = Buffer.from(sealed.nonce, 'base64');
  const bytes = Buffer.from(sealed.keys, 'base64');
  const key = wrappingKey(unlockKey, Buffer.from(sealed.salt, 'base64'));
  try {
    const decipher = createDecipheriv(algorithm, key, nonce, { authTagLength: tagBytes });
    decipher.setAuthTag(bytes.subarray(-tagBytes));
    const text = Buffer.concat([decipher.update(bytes.subarray(0, -tagBytes)), decipher.final()]).toString(
      'utf8',
    );
    return JSON.parse(text) as Value;
  } catch (cause) {
    throw new EnxameError('invalid-argument', wrongKey, { cause });
  }
}

function wrappingKey(unlockKey: string, salt: Buffer): Buffer {
  return Buffer.from(hkdfSync('sha256', parseUnlockKey(unlockKey), salt, 'enxame storage keys', 32));
}

function decode({ id, key }: { id: string; key: string }): StorageKey {
  return { id, key: Buffer.from(key, 'base64') };
}

function parseStored(text: string, file: string): Stored {
  try {
    const value = JSON.parse(text) as Partial<Stored>;
    if (value.format === format) return value as Stored;
  } catch {
    // Reported by the error below.
  }
  throw new EnxameError(
    'data-damaged',
    `${file}: not a valid storage key file (expected format version ${format})`,
  );
}
