/** What changed between two specs of a service, field by field. The number of replicas is left out. Pure. */
import { shownServiceSpec, type ServiceSpec } from '#libs/model';
import { shownTo, type Access } from '../api/routing/index.js';
import type { SpecDifferenceDto } from './rollouts.dto.js';

/** A value that the caller may not see is still reported as changed. */
export function specDifferences(
  access: Access,
  before: ServiceSpec,
  after: ServiceSpec,
): SpecDifferenceDto[] {
  const [old, next] = [fieldsOf(before), fieldsOf(after)];
  const [shownOld, shownNext] = [fieldsOf(shownTo(access, before)), fieldsOf(shownTo(access, after))];
  return [...new Set([...old.keys(), ...next.keys()])]
    .filter((field) => old.get(field) !== next.get(field))
    .sort()
    .map((field) => ({ field, before: shownOld.get(field), after: shownNext.get(field) }));
}

function fieldsOf(spec: ServiceSpec): Map<string, string> {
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

/** Stored specs have sorted keys after a snapshot, and the client's order before. */
function sortKeys(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}
