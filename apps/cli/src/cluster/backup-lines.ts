/** `enxame backup lines`, `rm` and `check`. */
import { formatBytes } from '#libs/model/units';
import { apiClient } from '../api.js';
import { askWhetherToGoOn } from '../machines/prompts.js';
import { aligned, printable, warn } from '../output.js';
import { printJson } from '../print-json.js';
import { UserError } from '../user-error.js';
import { ageOf } from './backup-target.js';

/** The manager does not respond until restic has exited. */
const answerWaitMs = 3_600_000;

const subjectOf = (volume: string | undefined): string =>
  volume === undefined ? "the cluster's state and images" : `volume ${volume}`;

export async function listLines(volume: string | undefined, { json }: { json: boolean }): Promise<void> {
  const answer = await apiClient(undefined, answerWaitMs).call('listBackupLines', { query: { volume } });
  if (json) return printJson(answer);
  if (answer.lines.length === 0)
    return console.log(`The backup target has no backup of ${subjectOf(volume)}.`);
  const rows = answer.lines.map(({ id, isCurrent, host = '-', backups, sizeBytes, latestAt }) =>
    [
      `${id}${isCurrent ? ' (current)' : ''}`,
      host,
      String(backups),
      formatBytes(sizeBytes),
      ageOf(latestAt),
    ].map(printable),
  );
  console.log(aligned([['LINE', 'HOST', 'BACKUPS', 'SIZE', 'LATEST'], ...rows]).join('\n'));
}

export async function removeBackups(
  ids: string[],
  { volume, yes }: { volume?: string; yes: boolean },
): Promise<void> {
  const api = apiClient(undefined, answerWaitMs);
  const { backups, warnings = [] } = await api.call('removeBackups', { body: { volume, ids, dryRun: true } });
  if (backups.length === 0) return console.log('Nothing to remove: these backups are kept for good.');
  console.log(`These backups of ${subjectOf(volume)} will be deleted, and cannot be restored afterwards:`);
  for (const { id, line, at, sizeBytes } of backups)
    console.log(
      `  ${id.slice(0, 8)} in line ${printable(line)}: ${formatBytes(sizeBytes)}, from ${ageOf(at)}`,
    );
  for (const warning of warnings) warn(printable(warning));
  await askWhetherToGoOn({ yes });
  await api.call('removeBackups', { body: { volume, ids: backups.map(({ id }) => id) } });
  console.log('Deleted. The space is freed by the daily cleanup that follows a backup.');
}

export async function checkBackups(volume: string | undefined, { all }: { all: boolean }): Promise<void> {
  const { damage } = await apiClient(undefined, answerWaitMs).call('checkBackups', {
    body: { volume, readsAll: all },
  });
  if (damage !== undefined)
    throw new UserError(`the backups of ${subjectOf(volume)} are damaged: ${damage}. See: enxame status`);
  console.log(
    `The target has all files of the backups of ${subjectOf(volume)}, and ${all ? 'their contents are' : 'a sample of their contents is'} right.`,
  );
}
