/** Classifies the errors of file operations. */
import { EnxameError } from '#libs/model';

export function isMissing(error: unknown): boolean {
  return (error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT';
}

/** Turns a full disk or quota into `resource-exhausted`; returns any other error as it is. */
export function diskError(error: unknown, path: string): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (code !== 'ENOSPC' && code !== 'EDQUOT') return error;
  return new EnxameError('resource-exhausted', `no space left to write ${path}`, { cause: error });
}
