/**
 * Copies a volume's files in two passes: all files while they are in use, then those that have changed since. GNU tar's
 * incremental archives compare times to the nanosecond, and also remove deleted files.
 */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { UserError } from '../user-error.js';

/**
 * Arguments: the source and destination directories, the file for the first pass's state, and the name of the pass.
 *
 * If this program is killed, tar keeps running, so the next run waits for it on a lock. A write to a dirty
 * memory-mapped page changes the file's time only after the page has been written back, so all pages are synced before
 * the first pass. The first pass's state is kept, so that the second pass can be retried.
 */
const copy = `set -e
from=$1 to=$2 state=$3 pass=$4
exec 9> "$state.lock"
flock 9
kept="--xattrs --xattrs-include=* --acls --numeric-owner"
if [ "$pass" != changes ]; then rm -f "$state"; fi
if [ "$pass" = first ]; then sync -f "$from"; fi
if [ -e "$state" ]; then cp "$state" "$state.now"; else rm -f "$state.now"; fi
set +e -f
tar --create --directory="$from" --listed-incremental="$state.now" --no-check-device --sparse $kept --file=- . |
  tar --extract --directory="$to" --listed-incremental=/dev/null --same-permissions --same-owner $kept --file=-
codes=("\${PIPESTATUS[@]}")
set -e
# 1: files have changed while they were read.
if [ "$pass" = first ]; then worst=1; else worst=0; fi
if [ "\${codes[0]}" -gt $worst ] || [ "\${codes[1]}" != 0 ]; then exit 1; fi
if [ "$pass" = changes ]; then rm "$state.now"; else mv "$state.now" "$state"; fi
sync -f "$to"`;

export interface VolumeCopy {
  name: string;
  from: string;
  to: string;
  stateFile: string;
}

export function copyAll(volume: VolumeCopy): Promise<void> {
  return run(volume, 'first');
}

/** Second, final copy of a volume, when its containers have stopped. */
export async function copyChanges(volume: VolumeCopy): Promise<void> {
  try {
    await run(volume, 'changes');
  } catch {
    // An interrupted pass may have renamed directories, which another incremental pass would miss. Copy everything
    // again.
    await run(volume, 'anew');
  }
}

async function run({ name, from, to, stateFile }: VolumeCopy, pass: string): Promise<void> {
  try {
    await promisify(execFile)('bash', ['-c', copy, 'copy', from, to, stateFile, pass], {
      env: { ...process.env, LC_ALL: 'C' },
      maxBuffer: 64 * 1024 * 1024,
    });
  } catch (error) {
    const { stderr = '', message } = error as Error & { stderr?: string };
    const [last = message] = stderr.trim().split('\n').slice(-1);
    throw new UserError(`the volume ${name} could not be copied: ${last || message}`, { cause: error });
  }
}
