/**
 * 32-bit FNV-1a, followed by murmur3's final mix so that similar IDs hash far apart. Not for cases where an attacker
 * would gain from predicting the result.
 */
export function hash32(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) {
    hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** `length` base-36 characters (at most 12) that depend on all of the text. */
export function hashName(text: string, length: number): string {
  const high = hash32(text).toString(36).padStart(7, '0');
  const low = hash32(`${text}#`).toString(36).padStart(7, '0');
  // The first of the seven digits is nearly always 0 or 1, so drop it.
  return (high.slice(1) + low.slice(1)).slice(0, length);
}
