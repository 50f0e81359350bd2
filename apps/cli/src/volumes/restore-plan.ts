/** Checks that a manager's plan is the restore that the user asked for. Pure. */
import { UserError } from '../user-error.js';

/**
 * Throws if the manager's plan shows that it ignored `--undo`, `--line` or `--to`. An older manager does not know these
 * options, and plans a restore of the latest backup or a plain undo instead.
 */
export function requireUnderstood(
  {
    undo,
    line,
    replacedVolumes,
  }: { undo: boolean; line?: string | undefined; replacedVolumes?: string[] | undefined },
  backups: readonly { line?: string | undefined }[],
  undoes: readonly { fromVolume: string }[] = [],
): void {
  const refuse = (option: string): never => {
    throw new UserError(`the cluster needs Enxame 0.7.0 or newer for ${option}. Nothing was restored`);
  };
  if (undo && backups.length > 0) refuse('--undo');
  if (line !== undefined && backups.some((backup) => backup.line === undefined)) refuse('--line');
  if (replacedVolumes?.some((name) => !undoes.some(({ fromVolume }) => fromVolume === name)))
    throw new UserError('the cluster needs a newer version than 0.7.0 for --to. Nothing was restored');
}
