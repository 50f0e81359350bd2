/** Fetches a backup of a running cluster's state, through the Docker context or a manager's private socket. */
import { ApiError, type TransportResponse } from '#libs/api-client';
import { nodeSocket } from '#libs/configuration';
import {
  backupMade,
  clusterBackup,
  describeError,
  publicBackup,
  publicBackupMade,
  type BackupReport,
} from '#libs/model';
import { existsSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { apiClient } from '../api.js';
import { runRoot } from '../dev/layout.js';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { isClientOnly } from '../node/client-only.js';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';
import { nodeOfState } from './node-of-state.js';

const answerWaitMs = 30_000;

/**
 * Returns undefined if the Docker context should be used. Without a context, returns the socket of this machine's
 * manager, or else that of the local cluster "dev".
 */
export function defaultManagerSocket(): string | undefined {
  if (isClientOnly() || currentEndpoint().host !== `unix://${nodeSocket}`) return undefined;
  return [nodeOfState({}).managerSocket, `${runRoot}/dev/node-1/manager.sock`].find((path) =>
    existsSync(path),
  );
}

/** Fetches a backup and verifies its checksum. */
export async function fetchBackup(managerSocket: string | undefined): Promise<Buffer> {
  const answer = await (managerSocket === undefined
    ? apiClient().open('POST', publicBackup)
    : call(managerSocket, 'GET', clusterBackup));
  let bytes: Buffer;
  try {
    bytes = await buffer(answer.body);
  } catch (cause) {
    throw new UserError('the backup was interrupted; run the command again', { cause });
  }
  parseBackup(bytes, managerSocket ?? currentEndpoint().host);
  return bytes;
}

/**
 * Records the backup in the cluster, so that `enxame status` can show it and the leader knows where to store daily
 * backups.
 */
export async function reportBackup(managerSocket: string | undefined, body: BackupReport): Promise<void> {
  if (managerSocket === undefined) await apiClient().json('POST', publicBackupMade, { body });
  else await buffer((await call(managerSocket, 'POST', backupMade, body)).body);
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
