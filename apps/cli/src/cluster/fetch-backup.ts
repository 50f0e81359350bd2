/** The state of a running cluster, from the private socket of one of its managers. */
import { ApiError, type TransportResponse } from '#libs/api-client';
import { backupMade, clusterBackup, describeError, type BackupPlan } from '#libs/model';
import { buffer } from 'node:stream/consumers';
import { apiClient } from '../api.js';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';

const answerWaitMs = 30_000;

/** Whole: its checksum has been compared. */
export async function fetchBackup(managerSocket: string): Promise<Buffer> {
  const answer = await call(managerSocket, 'GET', clusterBackup);
  let bytes: Buffer;
  try {
    bytes = await buffer(answer.body);
  } catch (cause) {
    throw new UserError('the backup was interrupted; run the command again', { cause });
  }
  parseBackup(bytes, managerSocket);
  return bytes;
}

/** Reports a backup for `enxame status`, and to the leader where it is to be repeated. */
export async function reportBackup(managerSocket: string, made: Partial<BackupPlan>): Promise<void> {
  await buffer((await call(managerSocket, 'POST', backupMade, made)).body);
}

async function call(
  socketPath: string,
  method: string,
  path: string,
  body?: object,
): Promise<TransportResponse> {
  try {
    return await apiClient({ host: `unix://${socketPath}` }, answerWaitMs).open(method, path, { body });
  } catch (error) {
    if (error instanceof ApiError)
      throw new UserError(`the manager returned status ${error.status}: ${error.message}`);
    throw new UserError(
      `cannot reach a manager at ${socketPath}: ${describeError((error as Error).cause ?? error)}`,
    );
  }
}
