/**
 * What went wrong, as a kind with fields. Code branches on these, and an error's message is only for people. A fault
 * travels with its error between processes, and some are stored, so never rename a kind.
 */

/** `unusable`: it works, but cannot hold a copy that could be promoted. */
export type DiskProblem = 'full' | 'read-only' | 'failed' | 'corrupt' | 'unmounted' | 'unusable';

/** A node is up, but no longer has the data that the cluster expects in a volume. */
export interface VolumeLoss {
  volume: string;
  hostname: string;
  how: 'missing' | 'created-again' | 'unmounted' | 'disk-failed';
  /** With `unmounted`: where the disk was. */
  mount?: string | undefined;
}

export type Fault =
  | { kind: 'disk'; problem: DiskProblem }
  /** No connection to another process could be opened. */
  | { kind: 'unreachable' }
  /** A node that receives a copy passes on the failure of the node that sends it. */
  | { kind: 'source'; reason: string; disk?: DiskProblem | undefined }
  | { kind: 'volume-lost'; loss: VolumeLoss }
  /** The node has restarted since it staged a volume's new data. */
  | { kind: 'staging-lost' }
  | { kind: 'copy-damaged' }
  | { kind: 'copy-promoted' }
  /** The services could not start on a standby's node. */
  | { kind: 'obstacle'; sparesMainServices?: boolean | undefined }
  | { kind: 'reboot-awaited' }
  /** A program on the host may have written to a volume after its last changes were sent. */
  | { kind: 'late-writer'; what: string }
  /** The cluster has removed this node, and standbys have replaced these volumes of it. */
  | { kind: 'node-removed'; replacedVolumes: string[] }
  | { kind: 'repository-damaged'; location: string }
  /** An archive is larger than the space for it. */
  | { kind: 'too-large' }
  /** A drill has shown that the backup itself is at fault. */
  | { kind: 'bad-backup' };

/** The numbers are Linux's, because Node.js has no name for some of them. */
const problemOfErrno: Readonly<Record<number, DiskProblem>> = {
  5: 'failed',
  28: 'full',
  30: 'read-only',
  74: 'corrupt',
  117: 'corrupt',
};

/** The fault of the error, or of the nearest cause that has one. */
export function faultOf(error: unknown): Fault | undefined {
  if (!(error instanceof Error)) return undefined;
  const {
    fault,
    errno = 0,
    code,
    syscall,
  } = error as { fault?: Fault; errno?: number; code?: string; syscall?: string };
  // Treat ENOENT from `mkdir` as a read-only disk, because a recursive `mkdir` reports it that way.
  const problem = code === 'ENOENT' && syscall === 'mkdir' ? 'read-only' : problemOfErrno[-errno];
  return fault ?? (problem ? { kind: 'disk', problem } : faultOf(error.cause));
}

export function diskProblemOf(error: unknown): DiskProblem | undefined {
  const fault = faultOf(error);
  return fault?.kind === 'disk' ? fault.problem : undefined;
}

/** True if freeing space or mounting the disk would not help. */
export const isBroken = (problem: DiskProblem | undefined): boolean =>
  problem === 'read-only' || problem === 'failed' || problem === 'corrupt';

const wordsOfLibc: readonly (readonly [RegExp, DiskProblem])[] = [
  [/no space left on device/i, 'full'],
  [/read-only file system/i, 'read-only'],
  [/(input\/output|i\/o) error/i, 'failed'],
  [/bad message|structure needs cleaning/i, 'corrupt'],
];

/** Reads the words of `strerror` in another program's output. */
export function diskFaultIn(output: string): Extract<Fault, { kind: 'disk' }> | undefined {
  const problem = wordsOfLibc.find(([words]) => words.test(output))?.[1];
  return problem && { kind: 'disk', problem };
}

export function describeLoss({ volume, hostname, how, mount = 'its directory' }: VolumeLoss): string {
  return {
    missing: `the data of volume ${volume} is missing on ${hostname}`,
    'created-again': `volume ${volume} was removed and created again on ${hostname}`,
    unmounted: `volume ${volume} lacks a disk that was mounted at ${mount} on ${hostname}`,
    'disk-failed': `the disk of volume ${volume} has failed on ${hostname}`,
  }[how];
}
