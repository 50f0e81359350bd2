/** The cgroup for backups, beside the node's containers. `nice` is not enough, because it ranks only the processes within one cgroup. */
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { errorCode, isMissing } from '../files/errno.js';
import { detectCgroups, type CgroupLayout } from './detect.js';

/** Returns the CPU and I/O weights to set in each hierarchy. They are a tenth of a container's default weights. */
function weightsOf(layout: CgroupLayout): [mount: string | undefined, files: Record<string, number>][] {
  if (layout.version === 2)
    return [[layout.root, { 'cpu.weight': 10, 'io.weight': 10, 'io.bfq.weight': 10 }]];
  return [
    [layout.mounts.cpu, { 'cpu.shares': 102 }],
    [layout.mounts.blkio, { 'blkio.bfq.weight': 10 }],
  ];
}

/** `parent`: the cgroup of the node's containers. */
export async function joinBackupCgroup(parent: string, pid: number): Promise<void> {
  for (const [mount, weights] of weightsOf(detectCgroups(await readFile('/proc/self/mountinfo', 'utf8')))) {
    if (mount === undefined) continue;
    const directory = `${mount}${parent}/backups`;
    await mkdir(directory, { recursive: true });
    for (const [file, value] of Object.entries({ ...weights, 'cgroup.procs': pid }))
      await writeFile(`${directory}/${file}`, String(value), { flag: 'r+' }).catch((error: unknown) => {
        // The kernel may lack this controller, and the process may have exited.
        if (!isMissing(error) && errorCode(error) !== 'ESRCH') throw error;
      });
  }
}
