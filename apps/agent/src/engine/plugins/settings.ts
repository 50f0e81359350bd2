/**
 * The settings that `docker plugin set` can change: the variables, arguments, mount sources and devices that the
 * plugin's author has made settable.
 */
import { invalidArgument } from '#libs/model';
import type { PluginConfig, PluginDevice, PluginMount } from './plugin-config.js';
import { variableOf } from '../containers/request/shown-config.js';

export interface PluginSettings {
  Mounts: PluginMount[];
  Env: string[];
  Args: string[];
  Devices: PluginDevice[];
}

/** Returns the defaults from the plugin's configuration. */
export function initialSettings({ Mounts, Env, Args, Linux }: PluginConfig): PluginSettings {
  return {
    Mounts: Mounts ?? [],
    Env: (Env ?? []).flatMap(({ Name, Value }) => (Value === null ? [] : [`${Name}=${Value}`])),
    Args: Args.Value ?? [],
    Devices: Linux.Devices ?? [],
  };
}

/** Adds a service's variables, even those that are not settable. As in Docker, entries without a value are ignored. */
export function withEnvironment(settings: PluginSettings, entries: readonly string[]): PluginSettings {
  const env = entries.filter((entry) => entry.includes('='));

  const given = new Set(env.map(variableOf));
  return { ...settings, Env: [...settings.Env.filter((entry) => !given.has(variableOf(entry))), ...env] };
}

/** Returns the settings after an upgrade. Previous values are kept if the new version still makes them settable. */
export function carriedSettings(config: PluginConfig, before: PluginSettings): PluginSettings {
  const own = initialSettings(config);
  const settable = (list: readonly Settable[] | null, name: string, field: string): boolean =>
    list?.some(({ Name, Settable }) => Name === name && Settable?.includes(field)) ?? false;

  const kept = before.Env.filter((entry) => settable(config.Env, variableOf(entry), 'value'));
  const isKept = new Set(kept.map(variableOf));
  return {
    Env: [...own.Env.filter((entry) => !isKept.has(variableOf(entry))), ...kept],
    Mounts: own.Mounts.map((mount) => {
      const old = before.Mounts.find(({ Name }) => Name === mount.Name);
      const isSet = old !== undefined && settable(config.Mounts, mount.Name, 'source');
      return isSet ? { ...mount, Source: old.Source } : mount;
    }),
    Devices: own.Devices.map((device) => {
      const old = before.Devices.find(({ Name }) => Name === device.Name);
      const isSet = old !== undefined && settable(config.Linux.Devices, device.Name, 'path');
      return isSet ? { ...device, Path: old.Path } : device;
    }),
    Args: settable([config.Args], config.Args.Name, 'value') ? before.Args : own.Args,
  };
}

interface Settable {
  Name: string;
  Settable: string[] | null;
}

interface Change {
  name: string;
  /** `value`, `source` or `path`. Empty means the only settable field. */
  field: string;
  value: string;
}

/** Each of `texts` is `NAME[.FIELD][=VALUE]`. Throws `invalid-argument`; then nothing is changed. */
export function changedSettings(
  config: PluginConfig,
  settings: PluginSettings,
  texts: readonly string[],
): PluginSettings {
  return texts.map(readChange).reduce((now, change) => changed(config, now, change), settings);
}

function readChange(text: string): Change {
  const at = text.indexOf('=');
  if (at === 0 || text === '') throw invalidArgument('invalid format, must be <name>[.<field>][=<value>]');
  const target = at < 0 ? text : text.slice(0, at);
  const value = at < 0 ? '' : text.slice(at + 1);
  const dot = target.lastIndexOf('.');
  return dot > 0
    ? { name: target.slice(0, dot), field: target.slice(dot + 1), value }
    : { name: target, field: '', value };
}

function changed(config: PluginConfig, settings: PluginSettings, change: Change): PluginSettings {
  const { name, value } = change;
  const isNamed = (each: { Name: string }): boolean => each.Name === name;
  const variable = config.Env?.find(isNamed);
  if (variable !== undefined) {
    checkSettable(change, 'value', variable.Settable);
    const entry = `${name}=${value}`;
    const index = settings.Env.findIndex((each) => variableOf(each) === name);
    return { ...settings, Env: index < 0 ? [...settings.Env, entry] : settings.Env.with(index, entry) };
  }
  const mount = config.Mounts?.find(isNamed);
  if (mount !== undefined) {
    if (mount.Source === null) throw invalidArgument('Plugin config has no mount source');
    checkSettable(change, 'source', mount.Settable);
    const Mounts = settings.Mounts.map((each) => (isNamed(each) ? { ...each, Source: value } : each));
    return { ...settings, Mounts };
  }
  const device = config.Linux.Devices?.find(isNamed);
  if (device !== undefined) {
    if (device.Path === null) throw invalidArgument('Plugin config has no device path');
    checkSettable(change, 'path', device.Settable);
    const Devices = settings.Devices.map((each) => (isNamed(each) ? { ...each, Path: value } : each));
    return { ...settings, Devices };
  }
  if (config.Args.Name === name) {
    checkSettable(change, 'value', config.Args.Settable);
    return { ...settings, Args: value.split(' ') };
  }
  throw invalidArgument(`setting "${name}" not found in the plugin configuration`);
}

function checkSettable({ name, field }: Change, allowed: string, settable: readonly string[] | null): void {
  const fields = settable ?? [];
  if (field === '' && fields.length > 1)
    throw invalidArgument('multiple fields are settable, one must be specified');
  const wanted = field || fields[0];
  if (wanted === allowed && fields.includes(allowed)) return;
  throw invalidArgument(`"${name}${field === '' ? '' : `.${field}`}" is not settable`);
}
