/**
 * The privileges that a plugin needs beyond an ordinary container's. They are shown before installation, and granted in
 * the install request.
 */
import { invalidArgument } from '#libs/model';
import type { PluginConfig } from './plugin-config.js';

export interface PluginPrivilege {
  Name: string;
  Description: string;
  Value: string[];
}

export function privilegesOf(config: PluginConfig): PluginPrivilege[] {
  const { Network: network, Linux: linux, IpcHost, PidHost, Mounts } = config;
  const asked = (Name: string, Description: string, ...Value: string[]): PluginPrivilege[] =>
    Value.length === 0 ? [] : [{ Name, Description, Value }];
  const isOwnNetwork = ['', 'null', 'none', 'bridge'].includes(network.Type);
  return [
    ...(isOwnNetwork ? [] : asked('network', 'permissions to access a network', network.Type)),
    ...(IpcHost ? asked('host ipc namespace', 'allow access to host ipc namespace', 'true') : []),
    ...(PidHost ? asked('host pid namespace', 'allow access to host pid namespace', 'true') : []),
    ...(Mounts ?? []).flatMap(({ Source }) =>
      Source === null ? [] : asked('mount', 'host path to mount', Source),
    ),
    ...(linux.Devices ?? []).flatMap(({ Path }) =>
      Path === null ? [] : asked('device', 'host device to access', Path),
    ),
    ...(linux.AllowAllDevices ? asked('allow-all-devices', "allow 'rwm' access to all devices", 'true') : []),
    ...asked('capabilities', 'list of additional capabilities required', ...(linux.Capabilities ?? [])),
  ];
}

/** Throws `invalid-argument` unless exactly what the plugin asks for was granted, in any order. */
export function checkGranted(config: PluginConfig, granted: unknown): void {
  const texts = (list: readonly Partial<PluginPrivilege>[]): string =>
    JSON.stringify(
      list.map((each) => JSON.stringify([each?.Name, [each?.Value ?? []].flat().sort()])).sort(),
    );
  const given = Array.isArray(granted) ? (granted as Partial<PluginPrivilege>[]) : [];
  if (texts(given) !== texts(privilegesOf(config))) throw invalidArgument('incorrect privileges');
}
