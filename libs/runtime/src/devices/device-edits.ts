/**
 * Gives a container what its CDI devices need. This happens at each start, because a reboot or a new driver changes the
 * numbers of devices and the names of libraries.
 */
import { EnxameError } from '#libs/model';
import { statSync } from 'node:fs';
import type { ContainerConfig, ContainerDevice, ContainerMount } from '../contract.js';
import { deviceNumbersOf } from '../container/node-devices.js';
import type { Hook } from '../launcher/launch-plan.js';
import type { DeviceEdits, NodeDevices } from './device-files.js';
import { requireDevices } from './device-requests.js';

/** The launcher runs no hooks after a container has started. */
const stages = ['prestart', 'createRuntime', 'createContainer', 'startContainer'] as const;

export function withDevices(
  config: ContainerConfig,
  node: NodeDevices,
): { config: ContainerConfig; hooks: Hook[] } {
  const { cdiDevices: names = [] } = config;
  requireDevices(names, node);
  const edits = [
    ...new Set(names.map((name) => node.devices.get(name)!).flatMap(({ common, own }) => [common, own])),
  ];
  if (edits.some(({ netDevices, intelRdt }) => netDevices || intelRdt))
    throw unsupported('netDevices or intelRdt');
  const devices = [
    ...(config.devices ?? []),
    ...edits.flatMap(({ deviceNodes }) => deviceNodes ?? []).map(deviceOf),
  ];
  const mounts = [...config.mounts, ...edits.flatMap((each) => each.mounts ?? []).map(mountOf)];
  return {
    config: {
      ...config,
      env: [...config.env, ...edits.flatMap(({ env }) => env ?? [])],
      groups: [
        ...config.groups,
        ...edits
          .flatMap(({ additionalGids }) => additionalGids ?? [])
          .filter(Boolean)
          .map(String),
      ],
      devices: [...new Map(devices.map((device) => [device.path, device])).values()],
      mounts: [...new Map(mounts.map((mount) => [mount.target, mount])).values()],
    },
    hooks: edits.flatMap(({ hooks }) => hooks ?? []).map(hookOf),
  };
}

function deviceOf(given: NonNullable<DeviceEdits['deviceNodes']>[number]): ContainerDevice {
  const { path, hostPath = path } = given;
  const stats = statSync(hostPath, { throwIfNoEntry: false });
  const isDevice = stats !== undefined && (stats.isCharacterDevice() || stats.isBlockDevice());
  if (!isDevice && !(given.type && given.major))
    throw new EnxameError(
      'failed-precondition',
      `the device ${hostPath}, which a CDI file names, is missing. Check that its driver is loaded`,
    );
  const isBlock = given.type ? given.type === 'b' : stats!.isBlockDevice();
  return {
    path,
    type: isBlock ? 'block' : 'character',
    ...(given.major ? { major: given.major, minor: given.minor ?? 0 } : deviceNumbersOf(stats!.rdev)),
    mode: (given.fileMode ?? stats?.mode ?? 0o666) & 0o7777,
    uid: given.uid ?? stats?.uid ?? 0,
    gid: given.gid ?? stats?.gid ?? 0,
    access: given.permissions || 'rwm',
  };
}

function mountOf({
  hostPath,
  containerPath,
  type,
  options = [],
}: NonNullable<DeviceEdits['mounts']>[number]): ContainerMount {
  const common = { target: containerPath, readOnly: options.includes('ro') };
  if (type === 'tmpfs') return { type, ...common };
  if (type && type !== 'bind') throw unsupported(`a mount of type ${type}`);
  return { type: 'bind', source: hostPath, recursive: options.includes('rbind'), ...common };
}

function hookOf({ hookName, path, args, env, timeout }: NonNullable<DeviceEdits['hooks']>[number]): Hook {
  const stage = stages.find((each) => each === hookName);
  if (stage === undefined) throw unsupported(`a ${hookName} hook`);
  return {
    kind: 'hook',
    stage,
    path,
    args: args ?? [],
    environment: env ?? [],
    timeoutSeconds: timeout ?? 0,
  };
}

const unsupported = (what: string): EnxameError =>
  new EnxameError('not-implemented', `the CDI file of a device asks for ${what}, which is not supported`);
