/**
 * The payload of a frame: the hard state and entries, optionally preceded by the snapshot after which the log begins.
 */
import type { Entry, HardState, SnapshotMeta } from '../core/types.js';

export interface WalBatch {
  hardState: HardState;
  entries: readonly Entry[];
  /** If set, the log before this batch is discarded, and `entries` follow the snapshot. */
  snapshot?: SnapshotMeta;
}

const recordKind = { hardState: 1, entry: 2, snapshot: 3 } as const;
const entryKinds = ['noop', 'data', 'membership'] as const satisfies readonly Entry['kind'][];
/** kind u8, entry kind u8, index u48, term u48, data length u32. */
const entryHeaderBytes = 18;

/** Returns the payload as a list of buffers, without copying the entries' data. */
function encodeBatch(batch: WalBatch): Uint8Array[] {
  const parts: Uint8Array[] = [];
  if (batch.snapshot !== undefined) parts.push(encodeJson(recordKind.snapshot, batch.snapshot));
  parts.push(encodeJson(recordKind.hardState, batch.hardState));
  for (const part of encodeEntries(batch.entries)) parts.push(part);
  return parts;
}

function encodeEntries(entries: readonly Entry[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (const entry of entries) {
    const header = Buffer.allocUnsafe(entryHeaderBytes);
    header.writeUInt8(recordKind.entry, 0);
    header.writeUInt8(entryKinds.indexOf(entry.kind), 1);
    header.writeUIntLE(entry.index, 2, 6);
    header.writeUIntLE(entry.term, 8, 6);
    header.writeUInt32LE(entry.data.length, 14);
    parts.push(header, entry.data);
  }
  return parts;
}

/** A batch encoded as one buffer, which can be transferred to the log's thread without a copy. */
export interface PackedBatch {
  payload: Uint8Array<ArrayBuffer>;
  /** The lowest entry index, and the index of the last entry. Both are 0 if there are no entries. */
  firstIndex: number;
  lastIndex: number;
  hardState: HardState;
}

function join(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

export function packBatch(batch: WalBatch): PackedBatch {
  const payload = join(encodeBatch(batch));
  const { entries, hardState } = batch;
  return { payload, firstIndex: lowestIndex(entries), lastIndex: entries.at(-1)?.index ?? 0, hardState };
}

/** The first entry is not always the lowest: in merged writes, later entries may replace earlier ones. */
export function lowestIndex(entries: readonly Entry[]): number {
  return entries.reduce((lowest, { index }) => Math.min(lowest, index), entries[0]?.index ?? 0);
}

/** Encodes only entries, in the format that `decodeBatch` reads. */
export function packEntries(entries: readonly Entry[]): Uint8Array<ArrayBuffer> {
  return join(encodeEntries(entries));
}

export interface ReadBatch {
  hardState?: HardState;
  snapshot?: SnapshotMeta;
  entries: Entry[];
}

/** Throws a RangeError or SyntaxError on malformed bytes. The caller adds the file's name. */
export function decodeBatch(payload: Buffer): ReadBatch {
  const batch: ReadBatch = { entries: [] };
  let at = 0;
  while (at < payload.length) {
    const kind = payload.readUInt8(at);
    if (kind === recordKind.entry) {
      const entryKind = entryKinds[payload.readUInt8(at + 1)];
      if (entryKind === undefined) throw new RangeError(`unknown kind of entry at byte ${at} of the block`);
      const dataBytes = payload.readUInt32LE(at + 14);
      const end = at + entryHeaderBytes + dataBytes;
      if (end > payload.length) throw new RangeError(`the entry at byte ${at} of the block is truncated`);
      batch.entries.push({
        kind: entryKind,
        index: payload.readUIntLE(at + 2, 6),
        term: payload.readUIntLE(at + 8, 6),
        // No copy is needed, because a frame's entries have about the same lifetime.
        data: payload.subarray(at + entryHeaderBytes, end),
      });
      at = end;
    } else if (kind === recordKind.hardState || kind === recordKind.snapshot) {
      const end = at + 5 + payload.readUInt32LE(at + 1);
      const value: unknown = JSON.parse(payload.toString('utf8', at + 5, end));
      if (kind === recordKind.hardState) batch.hardState = value as HardState;
      else batch.snapshot = value as SnapshotMeta;
      at = end;
    } else {
      throw new RangeError(`unknown record kind ${kind} at byte ${at} of the block`);
    }
  }
  return batch;
}

function encodeJson(kind: number, value: unknown): Uint8Array {
  const json = Buffer.from(JSON.stringify(value), 'utf8');
  const record = Buffer.allocUnsafe(5 + json.length);
  record.writeUInt8(kind, 0);
  record.writeUInt32LE(json.length, 1);
  record.set(json, 5);
  return record;
}
