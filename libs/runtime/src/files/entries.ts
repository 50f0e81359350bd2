import type { Dirent } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { unlessMissing } from './errno.js';

/** Lists a directory. One that is missing, or was removed meanwhile, is empty. */
export async function entriesOf(folder: string): Promise<Dirent[]> {
  return (await readdir(folder, { withFileTypes: true }).catch(unlessMissing)) ?? [];
}
