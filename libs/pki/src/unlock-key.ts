/** Unlock keys, in SwarmKit's form: `SWMKEY-1-` and 32 bytes in base64 without padding. */
import { EnxameError } from '#libs/model';

const prefix = 'SWMKEY-1-';
const keyBytes = 32;

/** Creates an unlock key from 32 random bytes. */
export function makeUnlockKey(random: Uint8Array): string {
  if (random.length < keyBytes)
    throw new Error('internal error: cannot create an unlock key from fewer than 32 random bytes');
  return prefix + Buffer.from(random.subarray(0, keyBytes)).toString('base64').replace(/=+$/, '');
}

/** Throws `invalid-argument` with the reason. The message never contains the key. */
export function parseUnlockKey(text: string): Buffer {
  const trimmed = text.trim();
  const bytes = Buffer.from(trimmed.slice(prefix.length), 'base64');
  if (!trimmed.startsWith(prefix)) throw refused(`it must begin with ${prefix}`);
  if (!/^[A-Za-z0-9+/]{43}$/.test(trimmed.slice(prefix.length))) {
    throw refused(`expected ${prefix} followed by 43 characters of base64`);
  }
  return bytes;
}

function refused(rule: string): EnxameError {
  return new EnxameError('invalid-argument', `invalid key: ${rule}`);
}
