/** `enxame backup target`, `enxame backup now` and `enxame backup key`. */
import { decodeText } from '#libs/model';
import { formatSpan } from '#libs/model/units';
import { passwordOf } from '#libs/restic';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiClient } from '../api.js';
import { aligned } from '../output.js';
import { readFileOf, UserError } from '../user-error.js';

export interface TargetOptions {
  credentials?: string;
  keyFile?: string;
  quiet?: boolean;
}

/** Longer than the manager's own timeout for a target that does not respond. */
const testWaitMs = 180_000;

const accessNotes = {
  'append-only':
    'The target does not allow deleting, so Enxame removes no old backups. Retention is up to you.',
  'read-only':
    'This cluster can list and restore the backups there, but makes none, because it may not write to the target.',
};

function printFormerKeys(
  keys: readonly { address: string; recoveryKey: string }[] = [],
  current: string,
): void {
  // On standard error, so that a file with this command's output holds one key and works as --key-file.
  for (const { address, recoveryKey } of keys)
    if (recoveryKey !== current)
      console.error(`The earlier backups at ${address} still need their own key: ${recoveryKey}`);
}

export function readSecretFile(file: string | undefined): string | undefined {
  return file === undefined ? undefined : decodeText(readFileOf(file));
}

export async function setTarget(
  typed: string,
  { credentials, keyFile, quiet }: TargetOptions,
): Promise<void> {
  const body = {
    address: typed,
    credentials: readSecretFile(credentials),
    recoveryKey: readSecretFile(keyFile),
  };
  const api = apiClient(undefined, testWaitMs);
  const { address, hostKey, recoveryKey, access, formerKeys } = await api.call('setBackupTarget', { body });
  if (quiet) return console.log(recoveryKey);
  console.log(access === 'read-only' ? `Attached to ${address}.` : `Backups now go to ${address}.`);
  if (access !== undefined && access !== 'full') console.log(accessNotes[access]);
  if (hostKey !== undefined) console.log(`The server's host key is ${hostKey}. The nodes accept no other.`);
  printFormerKeys(formerKeys, recoveryKey);
  if (access === 'read-only') return;
  if (keyFile === undefined)
    console.log(
      `\nRecovery key: ${recoveryKey}\n\nKeep this key outside the cluster. Without it, nobody can restore the backups.`,
    );
  console.log(
    "The cluster's state is backed up daily and after each deployment. To back up a service's volumes, run:",
  );
  console.log('  docker service update --label-add enxame.backup=@daily SERVICE');
}

export async function showTarget(): Promise<void> {
  const { target } = await apiClient().call('getBackupTarget');
  if (target === undefined)
    return console.log('This cluster has no backup target. Set one with: enxame backup target set TARGET');
  const { address, hostKey, lastBackupAt: at, lastError, access, line } = target;
  const rows = [
    ['Target:', address],
    ...(hostKey === undefined ? [] : [['Host key:', hostKey]]),
    ...(access === undefined || access === 'full' ? [] : [['Access:', `${access}. ${accessNotes[access]}`]]),
    ...(line === undefined ? [] : [['Line:', line]]),
    ['Cluster state:', at === undefined ? 'not backed up yet' : `backed up ${ageOf(at)}`],
    ...(lastError === undefined ? [] : [['Last error:', lastError]]),
  ];
  console.log(aligned(rows).join('\n'));
}

export async function backUpNow(): Promise<void> {
  const api = apiClient();
  await api.call('requestStateBackup');
  for (;;) {
    await sleep(500);
    const { target } = await api.call('getBackupTarget');
    if (target === undefined) throw new UserError('the backup target was removed');
    if (target.isPending) continue;
    if (target.lastError !== undefined) throw new UserError(`the backup failed: ${target.lastError}`);
    return console.log(`Backed up the cluster's state and images to ${target.address}.`);
  }
}

export function ageOf(time: string | number): string {
  const date = new Date(time);
  return `${formatSpan(Math.max(0, Date.now() - date.getTime()))} ago (${date.toISOString().replace(/\.\d+/, '')})`;
}

export async function removeTarget(): Promise<void> {
  const api = apiClient();
  // Fetch the key first, because the cluster may have the only copy.
  const { recoveryKey, formerKeys } = await api.call('revealRecoveryKey');
  await api.call('removeBackupTarget');
  printFormerKeys(formerKeys, recoveryKey);
  console.log(
    `Removed the backup target, so nothing is backed up any more. The existing backups remain, and need this recovery key: ${recoveryKey}`,
  );
}

export async function printKey(repository: string | undefined): Promise<void> {
  // A password can be derived from any text, so a typo would otherwise show only when restic rejects the password.
  if (repository !== undefined && !/^(cluster|volumes\/[\w.-]+)$/.test(repository))
    throw new UserError(`invalid repository "${repository}": expected "cluster" or volumes/VOLUME`);
  const { recoveryKey, formerKeys } = await apiClient().call('revealRecoveryKey');
  if (repository === undefined) printFormerKeys(formerKeys, recoveryKey);
  console.log(repository === undefined ? recoveryKey : passwordOf(recoveryKey, repository));
}
