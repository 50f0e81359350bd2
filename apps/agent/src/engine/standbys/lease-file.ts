/** The leases that this node holds. After a reboot, their volumes must not be written until a renewal has arrived. */
import { isMissing, replaceDurably } from '#libs/files';
import type { LeaseTerms } from '#libs/leases';
import { EnxameError } from '#libs/model';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const fileIn = (stateDir: string): string => join(stateDir, 'leases.json');

export function readLeases(stateDir: string): LeaseTerms[] {
  try {
    return JSON.parse(readFileSync(fileIn(stateDir), 'utf8')) as LeaseTerms[];
  } catch (cause) {
    if (isMissing(cause)) return [];
    throw new EnxameError('data-damaged', `cannot read ${fileIn(stateDir)}`, { cause });
  }
}

export const writeLeases = (stateDir: string, leases: readonly LeaseTerms[]): Promise<void> =>
  replaceDurably(fileIn(stateDir), JSON.stringify(leases));
