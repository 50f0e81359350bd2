/** Reloads the configuration on SIGHUP, as dockerd does. Fields that need a restart take effect at the next start. */
import type { NodeConfig } from '#libs/model';

/** The configuration fields that a reload applies (`reloads` in the table of settings). */
const followed = [
  'labels',
  'genericResources',
  'insecureRegistries',
  'registryMirrors',
  'transfers',
  'runtimes',
  'deviceDirectories',
  'containerDefaults',
  'publishAddress',
  'logLevel',
] as const;

/** Updates `config` in place, because the whole agent shares that object. Returns the names of the changed fields. */
export function followChanges(config: NodeConfig, next: NodeConfig): string[] {
  const isChanged = (name: keyof NodeConfig): boolean =>
    JSON.stringify(config[name]) !== JSON.stringify(next[name]);
  const changed = followed.filter(isChanged);
  Object.assign(config, Object.fromEntries(changed.map((name) => [name, next[name]])));
  return changed;
}
