/**
 * Changes of services as transactions. A service and the revision that holds its template are written together; the
 * rest (tasks, addresses, rollouts) follows from them in the leader's loops. Pure.
 */
import {
  EnxameError,
  isJob,
  shownTaskSpec,
  type Change,
  type ClusterView,
  type Draft,
  type IdSource,
  type RegistryAuth,
  type Revision,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type TaskSpec,
} from '#libs/model';
import {
  keepsHistory,
  recordSpecChange,
  specUpdate,
  splitUpdate,
  withKeptLabelsOf,
} from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { routeClaimChanges } from '../gateway/cluster-routes.js';
import { payloadGuards } from './payload-references.js';
import { authorOf, hasRole, requireInScope, type Access } from '../api/routing/index.js';
import { admit, type Admission } from './admission/admit.js';
import { countWarnings, isScaleCommand } from './count-warnings.js';
import { inheritedLogin } from './registry-login.js';

/** Tasks changed in one transaction: a log entry has a size limit, and the leader's loops do the rest. */
const tasksPerTransactionMax = 2_000;

/** An earlier spec to go back to. */
export interface Restoration {
  spec: ServiceSpec;
  /** For the history: `aborted`. The caller's name is added. */
  action: string;
}

export interface WriteContext {
  view: ClusterView;
  access: Access;
  nowMs: number;
  newId: IdSource;
}

/** The writer proposes the changes, and the dry run applies them to a copy of the store. A refused spec has none. */
export interface ServiceWrite extends Admission {
  changes: Change[];
}

export interface UpdateOptions {
  /** The version of the service that the caller has read. */
  version: number;
  /** Without a login of its own, an update keeps that of the spec it replaces. */
  auth?: RegistryAuth;
  /** Keep the login of the spec before that one instead. */
  isAuthFromPrevious?: boolean;
}

export function planCreate(
  context: WriteContext,
  id: ServiceId,
  sent: ServiceSpec,
  auth?: RegistryAuth,
): ServiceWrite {
  const { view, access, nowMs } = context;
  const admission = admit(view, access, undefined, sent);
  if (admission.refusals.length > 0) return { ...admission, changes: [] };
  const { spec } = admission;
  const revision = revisionOf(context, { id }, spec, auth);
  const release = { number: 1, atMs: nowMs, author: authorOf(access) };
  const service = { id, spec, revisionId: revision.id, ...(keepsHistory(view) && { release }) };
  const changes: Change[] = [
    { op: 'put', table: 'services', object: service },
    { op: 'put', table: 'revisions', object: revision },
    ...payloadGuards(spec.TaskTemplate.ContainerSpec),
  ];
  return { ...admission, changes };
}

export function planUpdate(
  context: WriteContext,
  service: Readonly<Service>,
  sent: ServiceSpec,
  options: UpdateOptions,
): ServiceWrite {
  const { view, access, nowMs } = context;
  const admission = admit(view, access, service, sent);
  if (admission.refusals.length > 0) return { ...admission, changes: [] };
  // Scaling and restarting must not replace the login.
  const { auth, isAuthFromPrevious }: Partial<UpdateOptions> = hasRole(access, 'deployer') ? options : {};
  const isScaling = isScaleCommand(service, sent);
  admission.warnings.push(...countWarnings(view, service, admission.spec, isScaling));
  const count = splitUpdate(service, admission.spec, { version: options.version, nowMs, isScaling });
  if (count.countOnly !== undefined && auth === undefined) return { ...admission, changes: count.countOnly };
  const { spec } = count;
  // A job runs again for every update, and its runs are told apart by their revisions.
  const sameTemplate = !isJob(spec) && isSameTemplate(spec.TaskTemplate, service.spec.TaskTemplate);
  const sources = [isAuthFromPrevious ? undefined : service.revisionId, service.previousRevisionId];
  const login = auth ? { auth, warnings: [] } : inheritedLogin(view, spec.TaskTemplate, sources);
  const revision = sameTemplate ? undefined : revisionOf(context, service, spec, login.auth);
  const changes = specUpdate(view, service, {
    spec,
    revisionId: revision?.id ?? service.revisionId,
    author: authorOf(access),
    atMs: nowMs,
  });
  if (revision !== undefined) changes.push({ op: 'put', table: 'revisions', object: revision });
  else if (auth !== undefined) {
    changes.push({
      op: 'patch',
      table: 'revisions',
      id: service.revisionId,
      fields: { registryAuth: auth },
    });
  }
  changes.push(...routeClaimChanges(view, service, spec, nowMs));
  changes.push(...count.countChanges, ...payloadGuards(spec.TaskTemplate.ContainerSpec));
  return { ...admission, changes, warnings: [...admission.warnings, ...login.warnings] };
}

/** Where `docker service rollback` goes. */
export function rollbackTarget(
  _view: ClusterView,
  { id, spec, previousSpec }: Readonly<Service>,
): Restoration {
  if (previousSpec === undefined)
    throw new EnxameError('failed-precondition', `service ${id} does not have a previous spec`);
  return { spec: withKeptLabelsOf(spec, previousSpec), action: 'rolled back' };
}

export function planRestore(
  context: WriteContext,
  service: Readonly<Service>,
  { spec: chosen, action }: Restoration,
): ServiceWrite {
  const { view, access, nowMs } = context;
  const admission = admit(view, access, service, chosen, { isRollback: true });
  if (admission.refusals.length > 0) return { ...admission, changes: [] };
  const { spec } = admission;
  const kept = [service.previousRevisionId, service.revisionId]
    .flatMap((id) => (id && view.revisions.get(id)) ?? [])
    .find(({ taskTemplate }) => !isJob(spec) && isSameTemplate(taskTemplate, spec.TaskTemplate));
  const { auth } = inheritedLogin(view, spec.TaskTemplate, [service.revisionId, service.previousRevisionId]);
  const revision = kept ?? revisionOf(context, service, spec, auth);
  const [author, atMs] = [authorOf(access), nowMs];
  const rollbackReason = `${action} by ${author}`;
  const { release, rows } = recordSpecChange(view, service, { spec, author, atMs, rollbackReason });
  const changes: Change[] = [
    {
      op: 'patch',
      table: 'services',
      id: service.id,
      ifVersion: service.version,
      fields: {
        spec,
        previousSpec: service.spec,
        revisionId: revision.id,
        previousRevisionId: service.revisionId,
        release,
        updateStatus: isJob(spec)
          ? undefined
          : { state: 'rollback_started', startedAtMs: atMs, message: 'manually requested rollback' },
      },
    },
    ...rows,
    ...routeClaimChanges(view, service, spec, atMs),
  ];
  if (kept === undefined) changes.push({ op: 'put', table: 'revisions', object: revision });
  return { ...admission, changes: [...changes, ...payloadGuards(spec.TaskTemplate.ContainerSpec)] };
}

/** The service is gone at once and its name free; its tasks are told to go in the same transaction. */
export function planRemoval({ view, access }: WriteContext, service: Readonly<Service>): Change[] {
  requireInScope(access, 'service', service.spec);
  const tasks = view.tasksOfService(service.id).filter((task) => task.desiredState !== 'remove');
  const changes: Change[] = [{ op: 'delete', table: 'services', id: service.id }];
  for (const task of tasks.slice(0, tasksPerTransactionMax)) {
    changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'remove' } });
  }
  return changes;
}

function revisionOf(
  { view, newId }: WriteContext,
  service: Pick<Service, 'id'> & Partial<Pick<Service, 'revisionId'>>,
  spec: ServiceSpec,
  auth?: RegistryAuth,
): Draft<Revision> {
  const before = service.revisionId && view.revisions.get(service.revisionId);
  return {
    id: newId<RevisionId>(),
    serviceId: service.id,
    serviceName: spec.Name,
    serviceLabels: spec.Labels ?? {},
    taskTemplate: spec.TaskTemplate,
    ...(isJob(spec) ? { jobIteration: before ? (before.jobIteration ?? 0) + 1 : 0 } : {}),
    ...(auth === undefined ? {} : { registryAuth: auth }),
  };
}

function isSameTemplate(a: TaskSpec, b: TaskSpec): boolean {
  return isDeepStrictEqual(shownTaskSpec(a), shownTaskSpec(b));
}
