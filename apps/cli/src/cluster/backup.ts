/** `enxame backup`: saves the state of a running cluster, completely or not at all. */
import { replaceDurably } from '#libs/files';
import { describeError, historyOf } from '#libs/model';
import { decodeSnapshot } from '#libs/store';
import { currentEndpoint } from '../endpoint/endpoint.js';
import { UserError } from '../user-error.js';
import { parseBackup } from './backup-file.js';
import { placeAt } from './backup-destination.js';
import { defaultManagerSocket, fetchBackup, reportBackup } from './fetch-backup.js';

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
  const bytes = await fetchBackup(options.managerSocket ?? defaultManagerSocket());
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
  /** Whether the leader repeats the backup every day. Undefined leaves that setting unchanged. */
  daily?: boolean;
  managerSocket?: string;
}

/** Stores a backup at the destination and removes the oldest ones there. Returns a message for the user. */
export async function keepBackup(command: KeptBackupCommand): Promise<string> {
  const { to, keep, daily } = command;
  if (keep < 1) throw new UserError('--keep must be at least 1');
  const place = placeAt(to);
  const managerSocket = command.managerSocket ?? defaultManagerSocket();
  const isRemote = managerSocket === undefined && !currentEndpoint().host.startsWith('unix://');
  if (isRemote && daily && !to.startsWith('ssh://'))
    throw new UserError(
      `the managers make the daily backups, and cannot write to ${to} on this machine. Run the command on a manager, or use: enxame backup target set`,
    );
  let bytes = await fetchBackup(managerSocket);
  const { head, state } = parseBackup(bytes, 'the manager');
  const { cluster } = decodeSnapshot([state]);
  // A restored cluster gets its own series, so that it never treats the original cluster's backups as its own.
  const { atMs: restoredAtMs } = historyOf(cluster);
  const series = `enxame-${head.clusterId}${restoredAtMs === 0 ? '' : `.${restoredAtMs}`}-`;
  const name = `${series}${new Date(head.atMs).toISOString().replace(/[-:]|\.\d+/g, '')}.backup`;
  await place.put({ name, bytes, keep, series });
  await reportBackup(managerSocket, {
    to: place.address,
    keep,
    lastAtMs: head.atMs,
    lastBytes: bytes.length,
    ...(daily === undefined ? {} : { daily }),
    ...(isRemote && { isRemote }),
  });
  // The schedule is stored only after the destination has worked, so the first backup lacks it. Back up again, so that
  // a cluster restored from this file has the schedule too.
  if (daily !== undefined && (cluster?.backup?.daily !== daily || cluster.backup.to !== place.address)) {
    bytes = await fetchBackup(managerSocket);
    await place.put({ name, bytes, keep, series });
  }
  const repeated = daily === true ? ' The leader will repeat this backup every day.' : '';
  return `${place.address}/${name}: ${bytes.length} bytes.${repeated} ${secrecy}`;
}
