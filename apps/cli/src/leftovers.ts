/**
 * Removes what nodes left in the kernel when their own processes could not: after a kill -9, a crash or a power cut in
 * the middle of a clean-up. Every step works on what is there and may be run again.
 */
import { existsSync, readFileSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeConfig } from '#libs/model';
import { createNodeNetwork } from '#libs/network';
import { tryCommand } from './dev/command.js';
import { waitFor } from './dev/engine-client.js';

/** Marks by which processes, mounts and cgroups are known as those of a node, or of several. */
export interface Traces {
  /** Beginnings of paths that nobody else has. */
  places: readonly string[];
  /** Below the root of every cgroup hierarchy. */
  cgroup: string;
}

const cgroupRoot = '/sys/fs/cgroup';

export async function endProcessesOf(traces: Traces): Promise<void> {
  await endProcesses(() => [...processesOf(traces), ...cgroupFolders(traces).flatMap(processesIn)]);
}

/** Removes a node's network objects from the network namespace that this process is in. */
export async function removeNetworkOf(
  config: Pick<NodeConfig, 'network' | 'stateDir' | 'address'>,
): Promise<void> {
  const network = createNodeNetwork({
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

/** Daemons, managers, launchers, shims and gateways: our programs that were started with these places. */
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

/** A shell or an editor may have our paths among its arguments too. Launchers and shims put their whole title into the first one. */
export function isOwnProgram([program = '', ...args]: readonly string[]): boolean {
  if (/^enxame-|\/enxame-[a-z]+$|(?:^|\/)haproxy$/.test(program)) return true;
  return args.some(
    (each, at) => /\/programs\/(?:agent|manager)\.js$/.test(each) && args[at + 1] === '--config',
  );
}

function readProcessFile(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch {
    // The process ended while the list was walked.
    return '';
  }
}

async function endProcesses(find: () => number[]): Promise<void> {
  for (const pid of find()) signal(pid, 'SIGKILL');
  await waitFor("the cluster's processes to exit", 10_000, async () => {
    const left = find();
    for (const pid of left) signal(pid, 'SIGKILL');
    return left.length === 0 ? true : undefined;
  });
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** The folder in every cgroup hierarchy: v1 has one per controller, v2 one in all. */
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
  // A process that has just died holds its cgroup for a moment.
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
  for (const target of targets.reverse()) tryCommand('umount', ['-l', target]);
}
