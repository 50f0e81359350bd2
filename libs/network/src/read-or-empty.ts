import { readFileSync } from 'node:fs';

/** Empty if the file is missing or unreadable, like the files in /proc of a kernel module that is not loaded. */
export function readOrEmpty(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
}
