/**
 * Prints how views react to clock jumps. The argument is a directory on ext4. Run it in a mount namespace of its own,
 * where it replaces the copier with one that is told of jumps. No namespace has its own wall clock, so a test cannot set it.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { defaultUnpackProgram } from '../../layers/unpack-program.js';
import { ClockEpochs } from '../../snapshots/clock-epochs.js';
import { TreeView } from '../../snapshots/tree-view.js';

const folder = mkdtempSync(join(process.argv[2]!, 'clock-'));
const sh = (script: string): unknown => execFileSync('sh', ['-ec', script], { cwd: folder });
const jump = (): unknown => sh('echo >> jumps');

/**
 * A C library that fakes timerfd_create(2): it reports that the clock was set each time that the file `jumps` grows.
 */
const library = `#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>
static int of_wall_clock = -1, cancelled_on_set = -1;
static off_t seen;
static off_t jumps(void) { struct stat status; stat("${folder}/jumps", &status); return status.st_size; }
int timerfd_create(clockid_t clock, int flags) {
  int timer = syscall(SYS_timerfd_create, clock, flags);
  if (clock == CLOCK_REALTIME) of_wall_clock = timer;
  return timer;
}
int timerfd_settime(int timer, int flags, const struct itimerspec *value, struct itimerspec *old) {
  if (timer == of_wall_clock && flags == (TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET)) cancelled_on_set = timer, seen = jumps();
  return syscall(SYS_timerfd_settime, timer, flags, value, old);
}
ssize_t read(int file, void *buffer, size_t size) {
  if (file != cancelled_on_set || jumps() == seen) return syscall(SYS_read, file, buffer, size);
  seen = jumps();
  errno = ECANCELED;
  return -1;
}`;
execFileSync('cc', ['-xc', '-shared', '-fPIC', '-o', join(folder, 'jumps.so'), '-'], { input: library });
writeFileSync(
  join(folder, 'wrapper'),
  `#!/bin/sh\nLD_PRELOAD=${folder}/jumps.so exec ${folder}/copier "$@"\n`,
  { mode: 0o755 },
);
sh(`touch jumps; cp '${defaultUnpackProgram()}' copier; mount --bind wrapper '${defaultUnpackProgram()}'`);
const epochs = new ClockEpochs();

async function isOutdatedAfterJump(when: 'never' | 'before the pause' | 'before a read'): Promise<boolean> {
  const trees = [{ source: join(folder, 'source'), copy: join(folder, 'view') }];
  const limits = { reserveBytes: 0, budgetBytes: 0, copySinceMs: Date.now() };
  const view = new TreeView({ what: 'cannot copy', trees, scratch: join(folder, 'scratch'), ...limits });
  try {
    await view.pass('live');
    if (when === 'before the pause') jump();
    await view.pass('frozen');
    await view.open(await epochs.current());
    if (when === 'before a read') jump();
    try {
      readFileSync(join(folder, 'view/file'));
      return false;
    } catch {
      return await view.isOutdated();
    }
  } finally {
    await view.close();
  }
}

sh('mkdir source view scratch; echo 1 > source/file');
await sleep(2_100);
for (const when of ['never', 'before the pause', 'before a read'] as const) {
  const epoch = await epochs.current();
  const read = (await isOutdatedAfterJump(when)) ? 'refused' : 'read';
  console.log(`${when}: ${read}, ${(await epochs.current()) === epoch ? 'same' : 'new'} epoch`);
}
await epochs.stop();
