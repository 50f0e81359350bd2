/** Detects faults that keep this node from running any container, before a failover depends on the node. */
import { describeError } from '#libs/model';
import { statfsSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { writeErrorOf } from '../volumes/host-volumes.js';

/** With less free space or fewer free inodes, a test container is started to see whether containers still run. */
const ampleBytes = 16 * 2 ** 20;
const ampleFiles = 100;

export async function faultOfDisk(directory: string): Promise<string | undefined> {
  const code = await writeErrorOf(directory);
  return code && `the disk of ${directory} has failed or is read-only (${code})`;
}

/**
 * Starts a test container only on demand, after a failure or on a nearly full disk, because each start writes a lot.
 */
export function startCheck(
  stateDir: string,
  probeStart: () => Promise<void>,
): (isDemanded: boolean) => Promise<string | undefined> {
  let fault: string | undefined;
  return async (isDemanded) => {
    const diskFault = await faultOfDisk(stateDir);
    if (diskFault !== undefined) return diskFault;
    const { bavail, bsize, files, ffree } = await statfs(stateDir);
    const isTight = bavail * bsize < ampleBytes || (files > 0 && ffree < ampleFiles);
    if (isDemanded || fault !== undefined || isTight)
      // Try twice, because a chance failure would end the leases and refuse a shutdown's handover.
      fault = await probeStart()
        .catch(probeStart)
        .then(
          () => undefined,
          (error: unknown) => `it cannot start containers: ${describeError(error)}`,
        );
    return fault;
  };
}

export function runDirectoryWarnings(runDir: string): string[] {
  const { bavail, blocks, bsize } = statfsSync(runDir);
  return blocks > 0 && bavail * bsize < 2 ** 16
    ? [
        `the file system of ${runDir} is full, so new routes and automatic failovers cannot be set up. Free some space there`,
      ]
    : [];
}
