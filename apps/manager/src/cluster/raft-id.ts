/** This manager's ID in the Raft group. It is created once, before anything is written to the log. */
import { makeFolderSync, replaceDurablySync } from '#libs/files';
import { EnxameError } from '#libs/model';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from './random.js';

const idPattern = /^[0-9a-f]{16}$/;

export function readOrMakeRaftId(stateDir: string, random: Random): string {
  const file = join(stateDir, 'raft-id');
  if (existsSync(file)) {
    const id = readFileSync(file, 'utf8').trim();
    if (!idPattern.test(id)) throw new EnxameError('data-damaged', `${file}: expected 16 hexadecimal digits`);
    return id;
  }
  makeFolderSync(stateDir);
  const id = Buffer.from(random.bytes(8)).toString('hex');
  replaceDurablySync(file, `${id}\n`);
  return id;
}
