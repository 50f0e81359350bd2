/** Returns the error's errno name: `ENOENT`, `EBUSY`, ... */
export function errorCode(error: unknown): string | undefined {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : undefined;
}

/** Whether the path or one of its parent directories does not exist. */
export function isMissing(error: unknown): boolean {
  const code = errorCode(error);
  return code === 'ENOENT' || code === 'ENOTDIR';
}

/** For files of /proc, /sys and cgroups: the process, device or cgroup that they describe is gone. */
export function isOfNothing(error: unknown): boolean {
  return isMissing(error) || errorCode(error) === 'ENODEV';
}

/** Whether the disk is full or the user's quota is exhausted. */
export function isDiskFull(error: unknown): boolean {
  const code = errorCode(error);
  return code === 'ENOSPC' || code === 'EDQUOT';
}

/** For `catch`: turns a missing path into undefined, and throws any other error. */
export function unlessMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}
