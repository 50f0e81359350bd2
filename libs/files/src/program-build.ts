import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';

/**
 * Returns a hash of the program's file, which identifies its build. The path is not enough, because an in-place upgrade
 * does not change it.
 */
export async function buildOf(program: string): Promise<string> {
  return createHash('sha256')
    .update(await readFile(program))
    .digest('hex');
}
