import { spawnSync } from 'node:child_process';

/**
 * Runs a short command synchronously and returns its output. On failure, throws an error with the command and its
 * stderr.
 */
export function runCommand(command: string, args: readonly string[], input?: string): string {
  const result = spawnSync(command, args, { encoding: 'utf8', ...(input === undefined ? {} : { input }) });
  if (result.error) throw new Error(`${command}: ${result.error.message}`);
  if (result.status !== 0) {
    throw new Error(
      `${command} ${args.join(' ')}: ${result.stderr.trim() || `exited with ${result.status ?? result.signal}`}`,
    );
  }
  return result.stdout;
}

/** Runs a clean-up command and returns whether it succeeded. It may fail because the object was already removed. */
export function tryCommand(command: string, args: readonly string[]): boolean {
  return spawnSync(command, args, { stdio: 'ignore' }).status === 0;
}
