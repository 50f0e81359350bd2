/** A service's spec as a flat list of fields, for comparing two specs. */
import type { ServiceSpec } from './docker-spec.js';
import { shownServiceSpec } from './shown-spec.js';

/** `Image`, `Env.LOG_LEVEL`, `UpdateConfig.Order` and so on, with their values. The number of replicas is left out. */
export function specFields(spec: ServiceSpec): Map<string, string> {
  const { Mode, TaskTemplate, ...service } = shownServiceSpec(spec);
  const { ContainerSpec, ...task } = TaskTemplate;
  const { Env = [], Secrets = [], Configs = [], Labels, ...container } = ContainerSpec ?? {};
  const fields = new Map<string, string>();
  const add = (name: string, value: unknown): void => {
    if (value === undefined || value === null) return;
    if (typeof value !== 'object') fields.set(name, String(value));
    else if (!Array.isArray(value))
      for (const [key, member] of Object.entries(value)) add(name === '' ? key : `${name}.${key}`, member);
    else if (value.length > 0) fields.set(name, JSON.stringify(value, sortKeys));
  };
  add('', { ...service, ...task, ...container, ...Mode?.ReplicatedJob, ContainerLabels: Labels });
  for (const variable of Env) {
    const [name, ...value] = variable.split('=');
    add(`Env.${name}`, value.join('='));
  }
  // Versions of a stack's secret or config have the same name, so the id tells them apart.
  for (const { SecretName, SecretID, File: { Name, ...file } = {} } of Secrets) {
    add(`Secrets.${Name}`, `${SecretName} (${SecretID})`);
    add(`Secrets.${Name}`, file);
  }
  for (const { ConfigName, ConfigID, File: { Name, ...file } = {} } of Configs) {
    add(`Configs.${Name}`, `${ConfigName} (${ConfigID})`);
    add(`Configs.${Name}`, file);
  }
  return fields;
}

/**
 * Makes the JSON independent of key order. A stored spec has the client's key order at first, and sorted keys after a
 * snapshot.
 */
function sortKeys(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
