/** Facts of the machine that Docker's `/info` and `/version` show. None changes while the process runs. */
import type { NodeConfig } from '#libs/model';
import { hasMemoryController } from '#libs/runtime';
import { existsSync, readFileSync, statfsSync } from 'node:fs';
import os from 'node:os';

export interface Machine {
  kernelVersion: string;
  operatingSystem: string;
  operatingSystemVersion: string;
  /** The kernel's name for it: `x86_64`. */
  architecture: string;
  /** Go's name for it: `amd64`. */
  goArchitecture: string;
  cpus: number;
  memoryBytes: number;
  cgroupVersion: '1' | '2';
  hasMemoryController: boolean;
}

export function readMachine(): Machine {
  const release = readOsRelease();
  const architecture = os.machine();
  return {
    kernelVersion: os.release(),
    operatingSystem: release['PRETTY_NAME'] ?? 'Linux',
    operatingSystemVersion: release['VERSION_ID'] ?? '',
    architecture,
    goArchitecture: goNames[architecture] ?? architecture,
    cpus: os.availableParallelism(),
    memoryBytes: os.totalmem(),
    // The root has a controllers file only if the whole hierarchy is cgroup v2.
    cgroupVersion: existsSync('/sys/fs/cgroup/cgroup.controllers') ? '2' : '1',
    hasMemoryController: hasMemoryController(),
  };
}

/**
 * Adds the defaults that depend on the machine. As in Docker, containers on cgroup v1 share the node's cgroup namespace
 * by default, so that programs can find their container's ID in /proc/self/cgroup.
 */
export function withMachineDefaults(config: NodeConfig, machine: Pick<Machine, 'cgroupVersion'>): NodeConfig {
  const CgroupnsMode = machine.cgroupVersion === '1' ? 'host' : 'private';
  return { ...config, containerDefaults: { CgroupnsMode, ...config.containerDefaults } };
}

/** Docker's file system names, by the kernel's magic number. */
const fileSystemNames: Readonly<Record<number, string>> = {
  0xef53: 'extfs',
  0x58465342: 'xfs',
  0x9123683e: 'btrfs',
  0x2fc12fc1: 'zfs',
  0x01021994: 'tmpfs',
  0x794c7630: 'overlayfs',
};

export function fileSystemOf(directory: string): string {
  return (existsSync(directory) ? fileSystemNames[statfsSync(directory).type] : undefined) ?? '<unknown>';
}

const goNames: Record<string, string> = { x86_64: 'amd64', aarch64: 'arm64', armv7l: 'arm', i686: '386' };

function readOsRelease(): Record<string, string> {
  const file = ['/etc/os-release', '/usr/lib/os-release'].find((path) => existsSync(path));
  if (file === undefined) return {};
  const values: Record<string, string> = {};
  for (const line of readFileSync(file, 'utf8').split('\n')) {
    const match = /^([A-Z_]+)=(?:"(.*)"|(.*))$/.exec(line);
    if (match?.[1] !== undefined) values[match[1]] = match[2] ?? match[3] ?? '';
  }
  return values;
}
