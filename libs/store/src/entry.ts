/**
 * The encoding of a log entry: one or more transactions that were proposed at about the same time, each with its own
 * outcome. It is JSON, so that missing fields, new fields and the fields of later versions all keep their meaning.
 */
import { type Change, EnxameError, type Transaction } from '#libs/model';

const entryFormat = 1;

/** A patch removes a field by setting it to `undefined`, which JSON would drop, so it is encoded as null. */
export function encodeChanges(changes: readonly Change[]): string {
  return JSON.stringify(changes.map(withNulls));
}

function withNulls(change: Change): unknown {
  if (change.op !== 'patch' || !Object.values(change.fields).includes(undefined)) return change;
  const fields: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(change.fields))
    fields[name] = value === undefined ? null : value;
  return { ...change, fields };
}

/** `encodedChanges` are the results of `encodeChanges`, one per transaction. */
export function encodeEntry(
  encodedChanges: readonly string[],
  atMs: number,
  ifTerms: readonly (number | undefined)[] = [],
  authors: readonly (string | undefined)[] = [],
): Buffer {
  const lists = optionalList('ifTerms', ifTerms) + optionalList('authors', authors);
  return Buffer.from(
    `{"format":${entryFormat},"atMs":${atMs},"transactions":[${encodedChanges.join(',')}]${lists}}`,
    'utf8',
  );
}

function optionalList(name: string, values: readonly unknown[]): string {
  return values.some((value) => value !== undefined) ? `,"${name}":${JSON.stringify(values)}` : '';
}

export function decodeEntry(data: Uint8Array): Transaction[] {
  let entry: unknown;
  try {
    entry = JSON.parse(Buffer.from(data.buffer, data.byteOffset, data.byteLength).toString('utf8'));
  } catch (cause) {
    throw new EnxameError('data-damaged', 'a Raft log entry is not valid JSON', { cause });
  }
  if (!isEntry(entry)) {
    throw new EnxameError(
      'data-damaged',
      `a Raft log entry has an unsupported format (expected version ${entryFormat})`,
    );
  }
  const { atMs, ifTerms = [], authors = [] } = entry;
  return entry.transactions.map((changes, at) => {
    const ifTerm = ifTerms[at] ?? undefined;
    const author = authors[at];
    return { atMs, changes, ...(ifTerm === undefined ? {} : { ifTerm }), ...(author && { author }) };
  });
}

function isEntry(value: unknown): value is {
  atMs: number;
  transactions: Change[][];
  /**
   * The term that each transaction requires, by position, or null for any term. Absent if no transaction has such a
   * condition.
   */
  ifTerms?: (number | null)[];
  /** Each transaction's author, in the same form. It changes no table, so a manager that ignores it has the same state. */
  authors?: (string | null)[];
} {
  return (
    typeof value === 'object' &&
    value !== null &&
    'format' in value &&
    value.format === entryFormat &&
    'atMs' in value &&
    typeof value.atMs === 'number' &&
    'transactions' in value &&
    Array.isArray(value.transactions)
  );
}
