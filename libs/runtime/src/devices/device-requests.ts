/** Turns `--gpus` and `--device` with a CDI name into the names of the node's devices, as Docker does. Pure. */
import { invalidArgument, parseDeviceName, type DeviceRequest, type EnxameError } from '#libs/model';
import { deviceUnitsOf, type NodeDevices } from './device-files.js';

export function requestedDevices(requests: readonly DeviceRequest[], node: NodeDevices): string[] {
  const names = requests.flatMap((request) =>
    request.Driver === 'cdi' ? (request.DeviceIDs ?? []) : gpusOf(request, node),
  );
  requireDevices(names, node);
  return [...new Set(names)];
}

export function requireDevices(names: readonly string[], node: NodeDevices): void {
  const missing = names.filter((name) => !node.devices.has(name));
  if (missing.length > 0) throw refusal(`unresolvable CDI devices ${missing.join(', ')}`, node);
}

function gpusOf(
  { Driver = '', Count = 0, DeviceIDs, Capabilities }: DeviceRequest,
  node: NodeDevices,
): string[] {
  const all = (deviceUnitsOf(node)['gpu'] ?? []).filter(
    (name) => Driver === '' || name.startsWith(`${Driver}.`),
  );
  const isForGpus = Driver !== '' || Capabilities?.flat().includes('gpu');
  if (!isForGpus || all.length === 0)
    throw refusal(
      `could not select device driver ${JSON.stringify(Driver)} with capabilities: [[${Capabilities?.flat().join(' ') ?? ''}]]`,
      node,
    );
  const { vendor } = parseDeviceName(all.find((name) => name.startsWith('nvidia.com/')) ?? all[0]!)!;
  const gpus = all.filter((name) => name.startsWith(`${vendor}/`));
  if (DeviceIDs?.length) {
    if (Count !== 0) throw invalidArgument('cannot set both Count and DeviceIDs on device request');
    return DeviceIDs.map((id) => `${vendor}/gpu=${id}`);
  }
  if (Count < 0) return node.devices.has(`${vendor}/gpu=all`) ? [`${vendor}/gpu=all`] : gpus;
  if (Count > gpus.length) throw refusal(`${Count} GPUs were requested`, node);
  return gpus.slice(0, Count);
}

function refusal(what: string, { devices, faults }: NodeDevices): EnxameError {
  const has =
    devices.size > 0
      ? `This node has ${[...devices.keys()].slice(0, 20).join(', ')}`
      : 'No CDI file of this node describes a device. For NVIDIA, run: nvidia-ctk cdi generate --output=/etc/cdi/nvidia.yaml';
  return invalidArgument([what, ...faults, has].join('. '));
}
