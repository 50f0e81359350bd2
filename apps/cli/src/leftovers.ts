/**
 * Removes the kernel state that nodes left behind after a kill -9, a crash or a power failure during clean-up. Every
 * step is idempotent.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeConfig } from '#libs/model';
import { NodeNetwork } from '#libs/network';
import { waitFor } from './dev/engine-client.js';

/** Identifies the processes, mounts and cgroups that belong to one or more nodes. */
export interface Traces {
  /** Path prefixes that only these nodes use. */
  places: readonly string[];
  /** The nodes' cgroup path, relative to the root of each cgroup hierarchy. */
  cgroup: string;
}

const cgroupRoot = '/sys/fs/cgroup';

/** Gives containers whose agent is gone the chance to save their data: sends them SIGTERM, and waits for them to exit. */
export async function terminateContainersOf(traces: Traces, graceMs: number): Promise<void> {
  const isFirstOfContainer = (pid: number): boolean =>
    /^NSpid:(\t\d+)+\t1$/m.test(readProcessFile(pid, 'status'));
  const find = (): number[] =>
    [...new Set(cgroupFolders(traces).flatMap(processesIn))].filter(isFirstOfContainer);
  for (const pid of find()) signal(pid, 'SIGTERM');
  // The caller kills those that remain.
  await waitFor('the containers', graceMs, async () => find().length === 0 || undefined).catch(
    () => undefined,
  );
}

export async function endProcessesOf(traces: Traces): Promise<void> {
  const find = (): number[] => [...processesOf(traces), ...cgroupFolders(traces).flatMap(processesIn)];
  for (const pid of find()) signal(pid, 'SIGKILL');
  await waitFor("the cluster's processes to exit", 10_000, async () => {
    const left = find();
    for (const pid of left) signal(pid, 'SIGKILL');
    return left.length === 0 ? true : undefined;
  });
}

/** Removes a node's network objects from the network namespace that this process is in. */
export async function removeNetworkOf(
  config: Pick<NodeConfig, 'network' | 'stateDir' | 'address'>,
): Promise<void> {
  const network = new NodeNetwork({
    ...config.network,
    stateDir: join(config.stateDir, 'network'),
    address: config.address,
    dnsUpstreams: [],
  });
  await network.destroy();
}

export async function removeMountsAndCgroupsOf(traces: Traces): Promise<void> {
  unmountBelow(traces);
  for (const folder of cgroupFolders(traces)) await removeCgroup(folder);
}

/**
 * Finds Enxame's processes (daemons, managers, launchers, shims and gateways) whose command line contains one of the
 * path prefixes.
 */
function processesOf({ places }: Traces): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number)
    .filter((pid) => {
      if (pid === process.pid) return false;
      const line = readProcessFile(pid, 'cmdline');
      return isOwnProgram(line.split('\0')) && places.some((place) => line.includes(place));
    });
}

/**
 * Whether a command line is that of one of Enxame's programs. Our paths alone prove nothing, because a shell or editor
 * may have them as arguments too. Launchers and shims put their whole process title into argv[0].
 */
export function isOwnProgram([program = '', ...args]: readonly string[]): boolean {
  if (/^enxame-|\/enxame-[a-z]+$|(?:^|\/)haproxy$/.test(program)) return true;
  return args.some(
    (each, at) => /\/programs\/(?:agent|manager)\.js$/.test(each) && args[at + 1] === '--config',
  );
}

export function readProcessFile(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    // The process has exited.
    return '';
  }
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/**
 * Returns the cgroup's directory in every hierarchy. cgroup v1 has a hierarchy per controller, and v2 has a single one.
 */
function cgroupFolders({ cgroup: below }: Traces): string[] {
  const candidates = [join(cgroupRoot, below)];
  if (existsSync(cgroupRoot)) {
    for (const name of readdirSync(cgroupRoot)) candidates.push(join(cgroupRoot, name, below));
  }
  return candidates.filter((folder) => existsSync(folder));
}

function processesIn(folder: string): number[] {
  const found: number[] = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) found.push(...processesIn(join(folder, entry.name)));
    else if (entry.name === 'cgroup.procs') {
      found.push(...readFileSync(join(folder, entry.name), 'utf8').split('\n').filter(Boolean).map(Number));
    }
  }
  return found;
}

async function removeCgroup(folder: string): Promise<void> {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) await removeCgroup(join(folder, entry.name));
  }
  // Retry, because a process that has just died holds its cgroup for a moment.
  await waitFor(`the removal of ${folder}`, 5_000, async () => {
    rmdirSync(folder);
    return true;
  });
  const parent = join(folder, '..');
  if (
    parent.endsWith('/enxame') &&
    existsSync(parent) &&
    readdirSync(parent, { withFileTypes: true }).every((entry) => !entry.isDirectory())
  ) {
    rmdirSync(parent);
  }
}

function unmountBelow({ places }: Traces): void {
  const targets = readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .map((line) => line.split(' ')[4] ?? '')
    .filter((target) => places.some((place) => target.startsWith(place)));
  for (const target of targets.reverse()) spawnSync('umount', ['-l', target]);
}
