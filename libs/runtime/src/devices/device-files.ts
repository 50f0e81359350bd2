/** Reads the node's files of the Container Device Interface (CDI), which say what a container needs to use a device. */
import { describeError, parseDeviceName, type GenericResources } from '#libs/model';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';

/** The fields of the CDI specification's `containerEdits`. */
export interface DeviceEdits {
  env?: string[];
  deviceNodes?: {
    path: string;
    hostPath?: string;
    type?: string;
    major?: number;
    minor?: number;
    fileMode?: number;
    permissions?: string;
    uid?: number;
    gid?: number;
  }[];
  mounts?: { hostPath: string; containerPath: string; type?: string; options?: string[] }[];
  hooks?: { hookName: string; path: string; args?: string[]; env?: string[]; timeout?: number }[];
  additionalGids?: number[];
  netDevices?: unknown;
  intelRdt?: unknown;
}

export interface DescribedDevice {
  /** What all devices of its file need. They share this object. */
  common: DeviceEdits;
  own: DeviceEdits;
}

export interface NodeDevices {
  /** By their full names, such as `nvidia.com/gpu=0`. */
  devices: ReadonlyMap<string, DescribedDevice>;
  /** One sentence for each file or device that cannot be used. */
  faults: string[];
}

export const deviceDirectoriesDefault: readonly string[] = ['/etc/cdi', '/var/run/cdi'];
let directories = deviceDirectoriesDefault;

export const deviceDirectories = (): readonly string[] => directories;
export function nameDeviceDirectories(given = deviceDirectoriesDefault): void {
  directories = given;
}

/** As in Docker, a later directory overrides an earlier one, and a name that two files of one directory define is unusable. */
export function readNodeDevices(from = directories): NodeDevices {
  const devices = new Map<string, DescribedDevice>();
  const faults: string[] = [];
  for (const directory of from.filter((each) => existsSync(each))) {
    const files = new Map<string, string>();
    for (const file of readdirSync(directory)
      .filter((name) => /\.(json|yaml)$/.test(name))
      .sort()) {
      try {
        for (const [name, device] of devicesIn(readFileSync(join(directory, file), 'utf8'))) {
          if (files.has(name)) {
            devices.delete(name);
            faults.push(`${name} is defined by both ${files.get(name)} and ${file} in ${directory}`);
          } else devices.set(name, device);
          files.set(name, file);
        }
      } catch (error) {
        faults.push(`cannot read ${join(directory, file)}: ${describeError(error).split('\n')[0]}`);
      }
    }
  }
  return { devices, faults };
}

function devicesIn(text: string): [string, DescribedDevice][] {
  const { kind, devices, containerEdits } = parse(text) as {
    kind?: string;
    devices?: { name?: string; containerEdits?: DeviceEdits }[];
    containerEdits?: DeviceEdits;
  };
  if (!Array.isArray(devices)) throw new Error('it has no list of devices');
  const common = containerEdits ?? {};
  return devices.map(({ name, containerEdits: own }) => {
    if (name === undefined || !parseDeviceName(`${kind}=${name}`))
      throw new Error(`${kind}=${name} is not a device's name`);
    return [`${kind}=${name}`, { common, own: own ?? {} }];
  });
}

/**
 * Returns the separate devices by class. NVIDIA's files name each GPU twice, by number and by UUID, and all of them
 * together as `all`. Only the first name of each counts, so that no GPU is reserved twice.
 */
export function deviceUnitsOf({
  devices,
}: Pick<NodeDevices, 'devices'>): GenericResources & Record<string, string[]> {
  const units = new Map<string, Map<string, string>>();
  const isGroup = (name: string): boolean => name.endsWith('=all');
  for (const [name, { own }] of [...devices].sort(([a], [b]) => Number(isGroup(a)) - Number(isGroup(b)))) {
    const { vendor, class: kind } = parseDeviceName(name)!;
    const known = units.get(kind) ?? new Map<string, string>();
    if (isGroup(name) && [...known.values()].some((each) => each.startsWith(`${vendor}/`))) continue;
    const identity = own.deviceNodes?.length ? JSON.stringify(own.deviceNodes) : name;
    if (!known.has(identity)) units.set(kind, known.set(identity, name));
  }
  return Object.fromEntries([...units].map(([kind, known]) => [kind, [...known.values()]]));
}
