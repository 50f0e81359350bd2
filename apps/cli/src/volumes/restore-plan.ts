/** Checks that a manager's plan is the restore that the user asked for. Pure. */
import { UserError } from '../user-error.js';

/** A manager of version 0.6.0 ignores these options, and plans a restore of the latest backup instead. */
export function requireUnderstood(
  { undo, line }: { undo: boolean; line?: string | undefined },
  backups: readonly { line?: string | undefined }[],
): void {
  const refuse = (option: string): never => {
    throw new UserError(`the cluster needs Enxame 0.7.0 or newer for ${option}. Nothing was restored`);
  };
  if (undo && backups.length > 0) refuse('--undo');
  if (line !== undefined && backups.some((backup) => backup.line === undefined)) refuse('--line');
}
