/**
 * Validates a service's references to secrets and configs, with SwarmKit's rules and error messages
 * (`validateSecretRefsSpec`, `checkSecretExistence`). Pure.
 */
import {
  routeSecretsOf,
  stackLabel,
  type Change,
  type ClusterView,
  type ConfigId,
  type ContainerSpec,
  type FileTarget,
  type SecretId,
  type ServiceSpec,
} from '#libs/model';
import { heldSpecOf } from '#libs/orchestrator';
import { reserverOf } from '../../releases/deployments/deployment-table.js';
import { invalid } from '../secrets-and-configs/payload-rules.js';

interface Reference {
  id: string;
  name: string;
  file: FileTarget | undefined;
}

export function checkPayloadReferences(view: ClusterView, container: Partial<ContainerSpec>): void {
  const secrets = secretsOf(container);
  const configs = configsOf(container);
  checkTargets('secret', secrets);
  checkTargets('config', configs);
  checkPresence('secret', secrets, view.secrets);
  checkPresence('config', configs, view.configs);
}

/**
 * Returns empty patches that fail the transaction if one of the service's secrets or configs has been removed
 * meanwhile.
 */
export function payloadGuards(container: Partial<ContainerSpec> | undefined): Change[] {
  if (container === undefined) return [];
  return [
    ...secretsOf(container).map(
      ({ id }): Change => ({ op: 'patch', table: 'secrets', id: id as SecretId, fields: {} }),
    ),
    ...configsOf(container).map(
      ({ id }): Change => ({ op: 'patch', table: 'configs', id: id as ConfigId, fields: {} }),
    ),
  ];
}

/**
 * Throws if either end of an unfinished update needs the object, in a task or for a route. The store itself only refuses to
 * delete what a current spec mounts. It cannot check more, because a stored log must replay with the same result.
 */
export function requireNotHeld(
  view: ClusterView,
  noun: string,
  { id, spec }: { id: string; spec: Pick<ServiceSpec, 'Name' | 'Labels'> },
): void {
  const mounts = (each: ServiceSpec): boolean =>
    payloadIdsOf(each.TaskTemplate.ContainerSpec ?? {}).includes(id);
  const uses = (each: ServiceSpec): boolean =>
    mounts(each) || (noun === 'secret' && routeSecretsOf(each).includes(spec.Name));
  // `docker stack rm` removes the stack's services first, and must then be able to remove its secrets.
  const owner = spec.Labels?.[stackLabel];
  const isRemoved = ![...view.services.all()].some((each) => each.spec.Labels?.[stackLabel] === owner);
  const stack = reserverOf(view, uses, isRemoved ? owner : undefined);
  if (stack !== undefined)
    throw invalid(`${noun} '${spec.Name}' is in use by stack ${stack} until its deployment has ended`);
  const holder = [...view.services.all()].find((service) => {
    const held = heldSpecOf(service);
    return held !== undefined && [held, service.spec].some(uses) && !mounts(service.spec);
  });
  if (holder === undefined) return;
  throw invalid(
    `${noun} '${spec.Name}' is in use by the following service: ${holder.spec.Name}. Its update has not ended${uses(heldSpecOf(holder)!) ? `, and a rollback would need the ${noun}` : ''}`,
  );
}

export function payloadIdsOf(container: Partial<ContainerSpec>): string[] {
  return [...secretsOf(container), ...configsOf(container)].map(({ id }) => id);
}

function secretsOf({ Secrets = [] }: Partial<ContainerSpec>): Reference[] {
  return Secrets.map(({ SecretID = '', SecretName = '', File }) => ({
    id: SecretID,
    name: SecretName,
    file: File,
  }));
}

function configsOf({ Configs = [] }: Partial<ContainerSpec>): Reference[] {
  return Configs.map(({ ConfigID = '', ConfigName = '', File }) => ({
    id: ConfigID,
    name: ConfigName,
    file: File,
  }));
}

function checkTargets(noun: string, references: readonly Reference[]): void {
  const taken = new Map<string, string>();
  for (const { id, name, file } of references) {
    if (id === '' || name === '') throw invalid(`malformed ${noun} reference`);
    const target = file?.Name ?? '';
    if (target === '') throw invalid(`malformed file ${noun} reference, no target file name provided`);
    for (const owner of [file?.UID, file?.GID]) {
      if (!/^\d{0,10}$/.test(owner ?? '')) {
        throw invalid(`malformed file ${noun} reference, owner "${owner}" is not a number`);
      }
    }
    const other = taken.get(target);
    if (other !== undefined) {
      throw invalid(`${noun} references '${other}' and '${name}' have a conflicting target: '${target}'`);
    }
    taken.set(target, name);
  }
}

function checkPresence(
  noun: string,
  references: Reference[],
  stored: ClusterView['secrets' | 'configs'],
): void {
  const missing = references.filter(({ id }) => stored.get(id) === undefined);
  if (missing.length === 0) return;
  const names = missing.map(({ name }) => name).join(', ');
  throw invalid(`${noun}${missing.length === 1 ? '' : 's'} not found: ${names}`);
}
