/** Checks a password against a hash as `htpasswd` writes it. This blocks for up to seconds, so only the password worker calls it. */
import { compareSync } from 'bcryptjs';
import { createHash, timingSafeEqual } from 'node:crypto';

export function matchesHash(password: Buffer, hash: string): boolean {
  if (/^\$2[abxy]\$/.test(hash)) return compareSync(password.toString(), `$2b${hash.slice(3)}`);
  const [, magic, salt] = /^(\$(?:apr1|1)\$)([^$]{0,8})\$/.exec(hash) ?? [];
  const computed =
    magic === undefined
      ? `{SHA}${createHash('sha1').update(password).digest('base64')}`
      : md5Crypt(password, magic, salt!);
  const [ours, theirs] = [Buffer.from(computed), Buffer.from(hash)];
  return ours.length === theirs.length && timingSafeEqual(ours, theirs);
}

const alphabet = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
/** The order in which the digest's bytes are encoded. */
const byteGroups = [[0, 6, 12], [1, 7, 13], [2, 8, 14], [3, 9, 15], [4, 10, 5], [11]];

/** FreeBSD's MD5-based crypt (`$1$`). Apache's `$apr1$` differs only in the prefix. */
function md5Crypt(password: Buffer, magic: string, salt: string): string {
  const md5 = (...parts: (Buffer | string)[]): Buffer =>
    parts.reduce((hash, part) => hash.update(part), createHash('md5')).digest();
  const lengthBits: Buffer[] = [];
  for (let bits = password.length; bits > 0; bits >>= 1)
    lengthBits.push(bits & 1 ? Buffer.alloc(1) : password.subarray(0, 1));
  const alternate = Buffer.alloc(password.length, md5(password, salt, password));
  let digest = md5(password, magic, salt, alternate, ...lengthBits);
  for (let round = 0; round < 1_000; round++) {
    const [first, last] = round % 2 === 1 ? [password, digest] : [digest, password];
    digest = md5(first, round % 3 === 0 ? '' : salt, round % 7 === 0 ? '' : password, last);
  }
  const encoded = byteGroups.map((group) => {
    const value = group.reduce((sum, index) => (sum << 8) | digest[index]!, 0);
    return Array.from({ length: group.length + 1 }, (_, digit) => alphabet[(value >> (6 * digit)) & 63]).join(
      '',
    );
  });
  return `${magic}${salt}$${encoded.join('')}`;
}
