/** Builds the configuration of this machine's node from Enxame's settings file, Docker's daemon.json and defaults. */
import { decodeText, describeError, EnxameError, type NodeConfig } from '#libs/model';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readMachine, type Machine } from './machine.js';
import { nodeConfigOf, SettingsFault, type Settings } from './node-config-of.js';
import { parseSettings, type SettingsText } from './settings-file.js';
import { isSetting, settings, type Setting } from './settings.js';

export const settingsFile = '/etc/enxame/config.json';
const dockerFile = '/etc/docker/daemon.json';

export interface MachineNode {
  config: NodeConfig;
  /** Warnings about fields that have no effect, each with the field's name and position. */
  warnings: string[];
}

export interface SettingsPlaces {
  /** Defaults to `/etc/enxame/config.json`, which does not have to exist. */
  file?: string | undefined;
  docker?: string;
  machine?: Machine;
}

/**
 * `file` holds either settings or a complete `NodeConfig`, which is what tools that run several nodes on one machine
 * write. Settings that `file` omits are taken from Docker's daemon.json.
 */
export function machineNode(places: SettingsPlaces = {}): MachineNode {
  const { machine = readMachine(), docker = dockerFile } = places;
  const file = places.file ?? settingsFile;
  const text = places.file === undefined && !existsSync(file) ? '' : read(file);
  const whole = asWholeConfig(text);
  if (whole) return { config: whole, warnings: [] };
  const own = parseSettings(file, text);
  const inherited = existsSync(docker) ? readDockerSettings(docker, machine) : { values: {}, warnings: [] };
  const values: Settings = { ...inherited.values, ...own.values };
  const profile = values['seccomp-profile'];
  try {
    if (typeof profile === 'string' && profile.startsWith('/')) values['seccomp-profile'] = read(profile);
    return { config: nodeConfigOf(values, machine), warnings: [...own.warnings, ...inherited.warnings] };
  } catch (error) {
    if (!(error instanceof SettingsFault)) throw error;
    const place = error.fault.setting in own.values ? own.placeOf(error.fault.setting) : docker;
    throw new EnxameError('invalid-argument', `${place}: ${error.message}`);
  }
}

function read(file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (cause) {
    throw new EnxameError('invalid-argument', `cannot read ${file}: ${describeError(cause)}`, { cause });
  }
}

function asWholeConfig(text: string): NodeConfig | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && 'stateDir' in value
      ? (value as NodeConfig)
      : undefined;
  } catch {
    // Not plain JSON. The text is then parsed as settings, which reports errors with their positions.
    return undefined;
  }
}

/**
 * Reads Docker's daemon.json. Invalid settings become warnings and the rest still apply, because an error in Docker's
 * file must not stop this node from starting.
 */
function readDockerSettings(file: string, machine: Machine): Pick<SettingsText, 'values' | 'warnings'> {
  let given: SettingsText;
  try {
    given = parseSettings(file, read(file), { isOthers: true });
  } catch (error) {
    return { values: {}, warnings: [`${describeError(error)} (the file is ignored)`] };
  }
  const isLeftToDocker = (name: string): boolean =>
    machine.hasDockerd && isSetting(name) && (settings[name] as Setting).exclusive === true;
  const values = Object.fromEntries(Object.entries(given.values).filter(([name]) => !isLeftToDocker(name)));
  const root = values['data-root'];
  // Use a subdirectory: Docker's own state may be in `data-root`, in directories with the same names as Enxame's.
  return {
    values: typeof root === 'string' ? { ...values, 'data-root': join(root, 'enxame') } : values,
    warnings: given.warnings,
  };
}
