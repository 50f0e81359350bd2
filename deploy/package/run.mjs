import { spawnSync } from 'node:child_process';

/** Runs a command and returns its output. Throws with the output if it fails. */
export function run(command, args, options = {}) {
  const result = spawnSync(command, args, { encoding: 'utf8', maxBuffer: 64 * 1024 * 1024, ...options });
  if (result.error) throw new Error(`${command}: ${result.error.message}`);
  if (result.status !== 0)
    throw new Error(
      `${command} ${args.join(' ')} exited with code ${result.status}\n${result.stdout}${result.stderr}`,
    );
  return result.stdout;
}
