/** Tells the user where a volume's data is, before a command abandons some of it. */
import type { ApiClient, Operations } from '#libs/api-client';
import { formatBytes, withWarning } from '#libs/model';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { printable } from '../output.js';
import { age } from '../status/volume-backup-lines.js';
import { readStandbys } from './standbys.js';

export type VolumeData = Operations['getVolumeData']['response'];

const roles = {
  current: 'the data in use',
  'stand-in': 'what a task wrote while it was away from its data',
  moved: 'the copy from before a move or restore',
  diverged: 'the data from before a standby was promoted',
  replaced: 'the data from before the last restore',
  snapshot: 'a snapshot from before a deployment',
};

export function describeCopy({
  name,
  node,
  role,
  isReachable,
  sizeBytes,
}: VolumeData['copies'][number]): string {
  const size = isReachable
    ? sizeBytes === undefined
      ? 'size unknown'
      : formatBytes(sizeBytes)
    : 'unreachable';
  return `${name} on ${node} (${size}): ${roles[role]}`;
}

export function backupLines({ backup, targetError }: VolumeData, nowMs: number): string[] {
  const unread =
    targetError === undefined ? [] : [`The backup target could not be read: ${printable(targetError)}`];
  if (backup === undefined) return unread.length > 0 ? unread : ['It has no backup.'];
  const image = backup.image === undefined ? '' : ` by ${printable(backup.image)}`;
  return [
    ...unread,
    `To restore ${backup.description} instead, made ${age(backup.at, nowMs)}${image}: ${backup.command}`,
    ...(backup.laterDumper === undefined
      ? []
      : [
          "Restore it only if the dump does not contain its files: a dump does not load over a database's old files.",
        ]),
  ];
}

export async function standbyLines(
  client: ApiClient,
  name: string,
  { standby }: VolumeData,
): Promise<string[]> {
  // `VolumeData` leaves out a standby whose node is down.
  const node =
    standby?.node ??
    (await readStandbys(client)).find(({ volumes, copiedAt }) => copiedAt && volumes.includes(name))?.node;
  if (node === undefined) return [];
  return [
    withWarning(
      `To use its standby on ${node} instead: ${standby?.command ?? `bring that node back, and run enxame volume promote ${name}`}`,
      standby,
    ),
    `Otherwise the standby ends, and its data stays there as volume ${name}-standby-TIME.`,
  ];
}

export function waitingLine(operation: string): string {
  return `Waiting for the ${operation === 'backup' ? 'backup or drill' : operation} of the volume to end`;
}

/** Without a terminal, continues without asking, so that scripts need no --yes. */
export function askOnTerminal(yes: boolean, question?: string): Promise<void> {
  return askWhetherToGoOn({ yes: yes || !process.stdin.isTTY || !process.stdout.isTTY }, question);
}
