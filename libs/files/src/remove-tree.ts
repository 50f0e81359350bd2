/** Removes directories that a container has written, which can hold anything. */
import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';

const leftoverWaitMs = 1_000;

/**
 * Falls back to `rm`, because Node.js cannot remove paths of over 4,096 bytes, and reports an immutable file as
 * ENOTDIR.
 */
export async function removeAnyTree(path: string): Promise<void> {
  try {
    await rm(path, { recursive: true, force: true });
  } catch {
    await new Promise<void>((resolve, reject) =>
      execFile('rm', ['-rf', '--', path], (error, _output, errors) =>
        error ? reject(new Error(errors.split('\n')[0] || error.message)) : resolve(),
      ),
    );
  }
}

/** Logs failures and continues in the background after a second, so that leftovers cannot hold up a node's start. */
export async function removeLeftovers(
  paths: readonly string[],
  log?: (error: unknown, what: string) => void,
): Promise<void> {
  const removeAll = async (): Promise<void> => {
    for (const path of paths)
      await removeAnyTree(path).catch((error: unknown) => log?.(error, `cannot remove the leftover ${path}`));
  };
  await Promise.race([removeAll(), sleep(leftoverWaitMs, undefined, { ref: false })]);
}
