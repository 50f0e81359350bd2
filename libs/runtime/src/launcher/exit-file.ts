import { readFile } from 'node:fs/promises';
import { EnxameError, machineRestarted, shimKilled } from '#libs/model';
import type { ContainerExit } from '../contract.js';

const killedExitCode = 137;

/** Returns undefined if the shim has not written the file. It is renamed into place, so it is never partial. */
export async function readExitFile(path: string): Promise<ContainerExit | undefined> {
  try {
    return JSON.parse(await readFile(path, 'utf8')) as ContainerExit;
  } catch (error) {
    if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return undefined;
    throw new EnxameError('data-damaged', `cannot read the container's exit record ${path}`, {
      cause: error,
    });
  }
}

/** The exit of a container whose shim disappeared without recording one. The real time of the exit is unknown. */
export function lostExit(cause: ContainerExit['lostBy'] = 'shim killed'): ContainerExit {
  return {
    exitCode: killedExitCode,
    signal: 9,
    oomKilled: false,
    finishedAtMs: Date.now(),
    lostBy: cause,
    error: cause === 'shim killed' ? shimKilled : machineRestarted,
  };
}
