/** Parses a backup file, and rejects one that is truncated or damaged. */
import { createHash } from 'node:crypto';
import { backupFormat, type BackupHead } from '#libs/model';
import { UserError } from '../user-error.js';

export interface BackupContent {
  head: BackupHead;
  /** The store's snapshot. */
  state: Buffer;
}

/** `from` names the source of the bytes in error messages. */
export function parseBackup(bytes: Buffer, from: string): BackupContent {
  const refuse = (reason: string): UserError => new UserError(`${from}: ${reason}`);
  const headEnd = bytes.indexOf(10) + 1;
  const head = parsed(bytes.subarray(0, headEnd).toString('utf8')) as Partial<BackupHead> | undefined;
  if (head?.enxameBackup === undefined) throw refuse('not an Enxame cluster backup');
  if (head.enxameBackup !== backupFormat)
    throw refuse(
      `unsupported backup format ${head.enxameBackup}; restore it with the version of Enxame that wrote it`,
    );
  const lastLine = bytes.lastIndexOf(10, bytes.length - 2) + 1;
  const sum = (parsed(bytes.subarray(lastLine).toString('utf8')) as { sha256?: unknown } | undefined)?.sha256;
  if (sum === undefined) throw refuse('the backup is truncated');
  if (createHash('sha256').update(bytes.subarray(0, lastLine)).digest('hex') !== sum) {
    throw refuse('the backup is damaged: it does not match its checksum');
  }
  return { head: head as BackupHead, state: bytes.subarray(headEnd, lastLine) };
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined;
  }
}
