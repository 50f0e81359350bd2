import { readFileSync } from 'node:fs';
import { isMissing } from './disk-error.js';

/** Returns undefined if there is no such file. Unlike a check before the read, it is safe when another process removes the file. */
export function readIfPresent(file: string): string | undefined {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (isMissing(error)) return undefined;
    throw error;
  }
}
