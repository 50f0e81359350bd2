/** Devices that a node describes in files of the Container Device Interface (CDI), and the requests for them. Pure. */
import type { TaskSpec } from './docker-spec.js';
import { hostConfigLabel } from './labels/index.js';

/** An item of Docker's `HostConfig.DeviceRequests`. */
export interface DeviceRequest {
  Driver?: string;
  /** -1 for all. */
  Count?: number;
  DeviceIDs?: string[] | null;
  Capabilities?: string[][] | null;
}

/** Splits a name such as `nvidia.com/gpu=0`. Its class, here `gpu`, is also the kind of the node's generic resource. */
export function parseDeviceName(name: string): { vendor: string; class: string; id: string } | undefined {
  const [, vendor, kind, id] = /^([a-z][\w.-]*)\/([a-z][\w.-]*)=([a-z\d][\w.:-]*)$/i.exec(name) ?? [];
  return id === undefined ? undefined : { vendor: vendor!, class: kind!, id };
}

/** The classes of the devices that a request names. A request without CDI names is for GPUs. */
export function deviceClassesOf({ Driver, DeviceIDs }: DeviceRequest): string[] {
  return Driver === 'cdi' ? (DeviceIDs ?? []).map((name) => parseDeviceName(name)?.class ?? '') : ['gpu'];
}

/** The classes of the devices that the tasks use without reserving them. The node refuses a label that is invalid. */
export function sharedDeviceClassesOf({ ContainerSpec: container }: TaskSpec): string[] {
  try {
    const { DeviceRequests = [] } = JSON.parse(container?.Labels?.[hostConfigLabel] ?? '{}') as {
      DeviceRequests?: DeviceRequest[];
    };
    return DeviceRequests.flatMap(deviceClassesOf);
  } catch {
    return [];
  }
}
