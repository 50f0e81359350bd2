/** Header, the first frame of every file: kind, cluster and encryption. Readable without a key. */
import { EnxameError } from '#libs/model';
import { type CipherHeader, type FileCipher, fileCipher, type StorageKey } from './file-cipher.js';
import type { FileWindow } from './file-window.js';
import { encodeFrame, frameChain, isEarlierFormat, readFrame } from './frame.js';

export const fileFormat = 2;

/** The cluster and keys that the files in a data directory must match. */
export interface FileOwner {
  /** If set, files of another cluster are refused. */
  clusterId?: string;
  /** The first key encrypts new files. Without keys, new files are not encrypted. */
  keys: readonly StorageKey[];
}

/** The fields that all headers share. */
interface HeaderFields {
  format: number;
  kind: 'segment' | 'snapshot';
  clusterId?: string;
  cipher?: CipherHeader;
}

export function encodeHeader(
  fields: Record<string, unknown> & { kind: HeaderFields['kind'] },
  owner: FileOwner,
  cipher: CipherHeader | undefined,
): { frame: Buffer; chain: number } {
  const header: HeaderFields = {
    format: fileFormat,
    ...fields,
    ...(owner.clusterId === undefined ? {} : { clusterId: owner.clusterId }),
    ...(cipher === undefined ? {} : { cipher }),
  };
  const frame = encodeFrame([Buffer.from(JSON.stringify(header), 'utf8')], 0);
  return { frame, chain: frameChain(frame) };
}

export interface ReadHeader {
  fields: HeaderFields & Record<string, unknown>;
  cipher: FileCipher;
  keyId: string | undefined;
  chain: number;
  end: number;
}

/**
 * Throws if the header is damaged, has another format, belongs to another cluster, or needs a key that is not
 * available.
 */
export function readHeader(file: FileWindow, path: string, owner: FileOwner): ReadHeader {
  const read = readFrame(file, 0, 0);
  if (read.kind !== 'frame') {
    if (isEarlierFormat(file)) throw ofOtherFormat(path, 1);
    throw damaged(path, 0, 'the header is incomplete');
  }
  const fields = parseJson(path, 0, read.stored) as ReadHeader['fields'];
  if (fields.format !== fileFormat) throw ofOtherFormat(path, fields.format);
  if (
    fields.clusterId !== undefined &&
    owner.clusterId !== undefined &&
    fields.clusterId !== owner.clusterId
  ) {
    throw new EnxameError(
      'conflict',
      `${path} belongs to cluster ${fields.clusterId}, but this node is in cluster ${owner.clusterId}`,
    );
  }
  const cipher = fileCipher({
    header: fields.cipher,
    headerBytes: file.bytes(0, read.end),
    keys: owner.keys,
    path,
  });
  return { fields, cipher, keyId: fields.cipher?.keyId, chain: read.chain, end: read.end };
}

export function openPayload(cipher: FileCipher, stored: Buffer, path: string, offset: number): Buffer {
  try {
    return cipher.open(stored, offset);
  } catch (cause) {
    throw damaged(
      path,
      offset,
      'cannot decrypt the data block: the key is wrong, or the block was originally written somewhere else',
      cause,
    );
  }
}

export function parseJson(path: string, offset: number, payload: Buffer): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(payload.toString('utf8'));
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  } catch {
    // Reported by the error below.
  }
  throw damaged(path, offset, 'the data block contains no valid record');
}

export function damaged(path: string, offset: number, reason: string, cause?: unknown): EnxameError {
  const what = path.endsWith('.snapshot') ? 'raft snapshot' : 'raft log';
  return new EnxameError('data-damaged', `${what} ${path} at offset ${offset}: ${reason}`, { cause });
}

function ofOtherFormat(path: string, format: unknown): EnxameError {
  return new EnxameError(
    'failed-precondition',
    `${path} has format ${String(format)}, written by another version of Enxame; this version reads format ` +
      `${fileFormat}. Run the version that wrote the file, or delete the node's state directory to start over`,
  );
}
