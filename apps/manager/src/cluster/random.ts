import { objectIdFromBytes, type IdSource, type ObjectId } from '#libs/model';

/** Source of randomness, injected for tests. */
export interface Random {
  bytes(length: number): Uint8Array;
  /** In [0, 1). */
  fraction(): number;
}

const idBytes = 16;
const idsAtOnce = 256;

/**
 * Fetches random bytes for many IDs at once, because each request goes to the operating system and costs more than the
 * rest of generating an ID.
 */
export function idSource(random: Pick<Random, 'bytes'>): IdSource {
  let pool: Uint8Array = Buffer.alloc(0);
  let at = 0;
  return <Id extends ObjectId>() => {
    if (at === pool.length) {
      pool = random.bytes(idsAtOnce * idBytes);
      at = 0;
    }
    at += idBytes;
    return objectIdFromBytes<Id>(pool.subarray(at - idBytes, at));
  };
}
