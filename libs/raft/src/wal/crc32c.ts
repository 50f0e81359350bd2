/**
 * CRC-32C (Castagnoli, reflected polynomial 0x82F63B78; RFC 3720, appendix B.4), eight bytes at a step ("slicing by 8",
 * Kounavis and Berry 2005). About 1 GB/s, and faster for a few hundred bytes than a call into native code.
 */
const tables = makeTables();
const [t0, t1, t2, t3, t4, t5, t6, t7] = tables;

function makeTables(): [Table, Table, Table, Table, Table, Table, Table, Table] {
  const made = Array.from({ length: 8 }, () => new Int32Array(256)) as ReturnType<typeof makeTables>;
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
    made[0][byte] = crc;
  }
  for (let table = 1; table < 8; table++) {
    const [before, current] = [made[table - 1] as Table, made[table] as Table];
    for (let byte = 0; byte < 256; byte++) {
      const crc = before[byte] as number;
      current[byte] = (crc >>> 8) ^ (made[0][crc & 255] as number);
    }
  }
  return made;
}

type Table = Int32Array;

/** Returns the checksum as an unsigned 32-bit number. `before` is the checksum of the preceding data. */
export function crc32c(bytes: Uint8Array, before = 0): number {
  let crc = ~before;
  let at = 0;
  // Indexes stay within bounds: each is a byte's value, or is checked against the length.
  const b = bytes as { readonly [index: number]: number } & Uint8Array;
  for (const last = bytes.length - 7; at < last; at += 8) {
    const word = crc ^ (b[at]! | (b[at + 1]! << 8) | (b[at + 2]! << 16) | (b[at + 3]! << 24));
    crc =
      t7[word & 255]! ^
      t6[(word >>> 8) & 255]! ^
      t5[(word >>> 16) & 255]! ^
      t4[word >>> 24]! ^
      t3[b[at + 4]!]! ^
      t2[b[at + 5]!]! ^
      t1[b[at + 6]!]! ^
      t0[b[at + 7]!]!;
  }
  for (; at < bytes.length; at++) crc = t0[(crc ^ b[at]!) & 255]! ^ (crc >>> 8);
  return ~crc >>> 0;
}
