/** `enxame backup`: saves the state of a running cluster, completely or not at all. */
import { replaceDurably } from '#libs/files';
import { describeError, historyOf } from '#libs/model';
import { decodeSnapshot } from '#libs/store';
import { existsSync } from 'node:fs';
import { runRoot } from '../dev/layout.js';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';
import { placeAt } from './backup-place.js';
import { fetchBackup, reportBackup } from './fetch-backup.js';
import { nodeOfState } from './node-of-state.js';

const secrecy = "Keep the backup secret: it contains the cluster's CA key.";

export interface BackupOptions extends Omit<KeptBackupCommand, 'to'> {
  to?: string;
  output?: string;
}

export async function backup({ to, output, ...options }: BackupOptions): Promise<void> {
  if (to !== undefined) return console.log(await keepBackup({ to, ...options }));
  if (options.daily !== undefined) throw new UserError('--daily and --no-daily need --to DESTINATION');
  if (output === undefined && process.stdout.isTTY) {
    throw new UserError('cannot write a backup to a terminal: use --to DESTINATION, --output FILE or > FILE');
  }
  await writeBackup(options.managerSocket ?? defaultManagerSocket(), output);
}

/** This machine's node. Without one, the local cluster "dev", which was the default of `enxame cluster backup`. */
function defaultManagerSocket(): string {
  const own = nodeOfState({}).managerSocket;
  const dev = `${runRoot}/dev/node-1/manager.sock`;
  return !existsSync(own) && existsSync(dev) ? dev : own;
}

/** Writes a backup to a file or to standard output. */
async function writeBackup(managerSocket: string, output: string | undefined): Promise<void> {
  const bytes = await fetchBackup(managerSocket);
  if (output === undefined) {
    await new Promise<void>((resolve, reject) => {
      process.stdout.write(bytes, (error) => (error ? reject(cannotWrite(error)) : resolve()));
    });
  } else {
    await replaceDurably(output, bytes).catch((error: unknown) => Promise.reject(cannotWrite(error)));
  }
  console.error(`Wrote a backup of ${bytes.length} bytes. ${secrecy}`);
}

function cannotWrite(cause: unknown): UserError {
  return new UserError(`cannot write the backup: ${describeError(cause)}`, { cause });
}

export interface KeptBackupCommand {
  to: string;
  keep: number;
  /** Absent: as it was. */
  daily?: boolean;
  managerSocket?: string;
}

/** Adds a backup to a place that keeps the newest ones. Resolves with a message for the user. */
export async function keepBackup(command: KeptBackupCommand): Promise<string> {
  const { to, keep, daily } = command;
  if (keep < 1) throw new UserError('--keep must be at least 1');
  const place = placeAt(to);
  const managerSocket = command.managerSocket ?? nodeOfState({}).managerSocket;
  const bytes = await fetchBackup(managerSocket);
  const { head, state } = parseBackup(bytes, managerSocket);
  // A restored copy never counts the backups of the cluster it was made of as its own.
  const { atMs: restoredAtMs } = historyOf(decodeSnapshot([state]).cluster);
  const series = `enxame-${head.clusterId}${restoredAtMs === 0 ? '' : `.${restoredAtMs}`}-`;
  const name = `${series}${new Date(head.atMs).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`;
  await place.put({ name, bytes, keep, series });
  await reportBackup(managerSocket, {
    to: place.address,
    keep,
    lastAtMs: head.atMs,
    lastBytes: bytes.length,
    ...(daily === undefined ? {} : { daily }),
  });
  const repeated = daily === true ? ' The leader will repeat this backup every day.' : '';
  return `${place.address}/${name}: ${bytes.length} bytes.${repeated} ${secrecy}`;
}
