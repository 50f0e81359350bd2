/**
 * Plans changes to services as transactions. A service and the revision that holds its template are written together.
 * The leader's loops derive the rest (tasks, addresses, rollouts). Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  EnxameError,
  isJob,
  settingsOf,
  shownTaskSpec,
  withGuardsOf,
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
  archiveAll,
  isHalted,
  isScheduled,
  keptDigestWarnings,
  restoredCount,
  restoredSpec,
  rolloutCheck,
  specCreation,
  specUpdate,
  splitUpdate,
  withEarlierImage,
  type Failure,
  type SpecChange,
} from '#libs/orchestrator';
import { authorOf, hasRole, requireInScope, rootAccess, type Access } from '../../api/routing/access.js';
import { hasCompletedBefore, stoppedSpecOf } from '../../releases/deployments/deployment-table.js';
import { admit, type Admission } from './admission/admit.js';
import { claimChanges, firstClaimChanges, whyRouteIsTaken } from './admission/held-claims.js';
import { countWarnings, isScaleCommand } from './count-warnings.js';
import { rivalsOf, secondWriterError } from './exclusive-volumes.js';
import { payloadGuards } from './payload-references.js';
import { inheritedLogin } from './registry-login.js';
import { withClosedSites } from './admission/opened-sites.js';

/**
 * Limits the tasks changed in one transaction, because a log entry has a size limit. The leader's loops handle the
 * rest.
 */
const tasksPerTransactionMax = 2_000;

/** Each way of going back, with its verb for the history. The caller's name is appended. */
const returns = {
  undo: { verb: 'undone', request: 'undo' },
  rollback: { verb: 'rolled back', request: 'rollback' },
  abort: { verb: 'aborted', request: undefined },
  cancel: { verb: 'cancelled', request: undefined },
  restore: { verb: 'restored', request: undefined },
} as const;

/** An earlier spec to go back to. */
export interface Restoration {
  spec: ServiceSpec;
  action: keyof typeof returns;
  /** The whole stack goes back, in an order that has been checked. */
  isWithStack?: boolean;
  auth?: RegistryAuth;
}

export interface WriteContext {
  view: ClusterView;
  access: Access;
  nowMs: number;
  newId: IdSource;
  /** The author in the history, when the leader writes on a user's behalf. Defaults to the caller. */
  author?: string;
}

/**
 * `ServiceWriter` proposes the changes, and the dry run applies them to a copy of the store. A rejected spec has no
 * changes.
 */
export interface ServiceWrite extends Admission {
  changes: Change[];
  /** The rollout that the write began or joined. */
  rolloutId?: string;
}

export interface UpdateOptions {
  /** The version of the service that the caller has read. */
  version: number;
  /** If absent, the update keeps the login of the spec that it replaces. */
  auth?: RegistryAuth;
  /** Keep the login of the previous spec, instead of that of the current one. */
  isAuthFromPrevious?: boolean;
  /** The update is a deployment's, whose order has been checked. */
  isWithStack?: boolean;
}

type Intent = Partial<UpdateOptions> &
  Pick<SpecChange, 'rollback'> & {
    /** For a rollback: the revision to reuse instead of the previous one. */
    returnsTo?: RevisionId;
  };

export function planCreate(
  context: WriteContext,
  id: ServiceId,
  sent: ServiceSpec,
  auth?: RegistryAuth,
): ServiceWrite {
  const { view, access } = context;
  const admission = admit(view, access, undefined, sent);
  if (admission.refusals.length > 0) return { ...admission, changes: [] };
  const { spec } = admission;
  const revision = revisionOf(context, { id }, spec, auth);
  const write = specCreation(id, { spec, revisionId: revision.id, ...stampOf(context) });
  write.changes.push(
    { op: 'put', table: 'revisions', object: revision },
    ...firstClaimChanges(view, id, spec, context.nowMs),
    ...payloadGuards(spec.TaskTemplate.ContainerSpec),
  );
  return { ...admission, ...write };
}

export function planUpdate(
  context: WriteContext,
  service: Readonly<Service>,
  sent: ServiceSpec,
  options: UpdateOptions,
): ServiceWrite {
  // An operator may only scale and restart the service, and must not replace its login.
  const intent = hasRole(context.access, 'deployer') ? options : { version: options.version };
  return writeSpec(context, service, sent, intent);
}

/** Returns the spec that `docker service rollback` restores. */
export function rollbackTarget(view: ClusterView, service: Readonly<Service>): Restoration {
  const { id, spec, previousSpec } = service;
  if (previousSpec === undefined)
    throw new EnxameError('failed-precondition', `service ${id} does not have a previous spec`);
  return {
    spec:
      stoppedSpecOf(view, service) ?? withEarlierImage(view, restoredSpec('rollback', spec, previousSpec)),
    action: 'rollback',
  };
}

export function planRestore(
  context: WriteContext,
  service: Readonly<Service>,
  { spec, action, auth, isWithStack }: Restoration,
): ServiceWrite {
  const { verb, request } = returns[action];
  const rollback = { reason: `${verb} by ${stampOf(context).author}`, request, isAutomatic: false };
  return writeSpec(context, service, spec, { auth, isWithStack, rollback });
}

/** Plans the leader's automatic rollback of a failed update. */
export function planAutomaticRollback(
  context: Omit<WriteContext, 'access' | 'author'>,
  service: Readonly<Service>,
  failure: Failure,
  spec = rollbackTarget(context.view, service).spec,
): ServiceWrite {
  return writeSpec({ ...context, access: rootAccess(), author: 'enxame' }, service, spec, {
    rollback: { ...failure, isAutomatic: true },
  });
}

/** Plans the leader's return to a version whose tasks may still run. They are kept. */
export function planReturnTo(
  context: Omit<WriteContext, 'access' | 'author'>,
  { id, spec, revisionId }: Readonly<Service>,
  reason: string,
): ServiceWrite {
  return writeSpec(
    { ...context, access: rootAccess(), author: 'enxame' },
    context.view.services.get(id)!,
    spec,
    {
      rollback: { reason, isAutomatic: true },
      returnsTo: revisionId,
    },
  );
}

/** Starts a rollout that checks the service as it is. It writes no spec, so a job does not run again. */
export function planCheck(context: WriteContext, service: Readonly<Service>): ServiceWrite {
  const { spec } = service;
  requireInScope(context.access, 'service', spec);
  const write = rolloutCheck(context.view, service, stampOf(context));
  return { spec, settings: settingsOf(spec), refusals: [], warnings: [], ...write };
}

/**
 * The only writer of a stored service's spec. Every update and every kind of rollback goes through here, and therefore
 * through admission.
 */
function writeSpec(
  context: WriteContext,
  service: Readonly<Service>,
  sent: ServiceSpec,
  intent: Intent,
): ServiceWrite {
  const { view, access, nowMs } = context;
  const { rollback, version = service.version } = intent;
  const guarded = rollback ? withClosedSites(view, service, withGuardsOf(service.spec, sent)) : sent;
  const admission = admit(view, access, service, guarded, { isRollback: rollback !== undefined });
  // Any update starts a service that a deployment has stopped.
  if ((rollback || isHalted(service)) && !intent.isWithStack)
    admission.refusals.push(
      ...rivalsOf(view, sent)
        .filter(({ isExclusive }) => isExclusive)
        .map(secondWriterError),
    );
  const taken =
    rollback?.isAutomatic === false &&
    !intent.isWithStack &&
    whyRouteIsTaken(view, sent, { isRecreated: false });
  if (taken)
    admission.refusals.push(
      new EnxameError('failed-precondition', `cannot go back to that version of ${sent.Name}: ${taken}`),
    );
  const restarts = !isSameTemplate(service.spec.TaskTemplate, sent.TaskTemplate);
  const runsJobAgain = rollback?.isAutomatic === false && isJob(sent) && !isScheduled(view, { spec: sent });
  // `sent` may name the previous image by its digest.
  if (
    rollback &&
    !intent.isWithStack &&
    (runsJobAgain ||
      (restarts &&
        sent.Mode?.Replicated?.Replicas !== 0 &&
        [sent, service.previousSpec].some((each) => hasCompletedBefore(view, each))))
  ) {
    const text = `going back runs the earlier command of service ${sent.Name} again, which may change the data`;
    if (rollback.isAutomatic) admission.refusals.push(new EnxameError('failed-precondition', text));
    else admission.warnings.push(text);
  }
  if (admission.refusals.length > 0) return { ...admission, changes: [] };
  if (admission.whyKept)
    return { ...planCheck(context, service), spec: admission.spec, warnings: [admission.whyKept] };
  let count: ReturnType<typeof splitUpdate> = { spec: admission.spec, countChanges: [] };
  if (rollback === undefined) {
    const isScaling = isScaleCommand(service, sent);
    admission.warnings.push(...countWarnings(view, service, admission.spec, isScaling));
    admission.warnings.push(...keptDigestWarnings(view, service, admission.spec));
    count = splitUpdate(service, admission.spec, { version, nowMs, isScaling });
  } else count.countChanges = restoredCount(service, admission.spec, nowMs);
  if (count.isCountOnly && intent.auth === undefined) {
    const { changes, rolloutId } = rolloutCheck(view, service, stampOf(context));
    return { ...admission, rolloutId, changes: [...changes, ...count.countChanges] };
  }
  const { spec } = count;
  const revision = chooseRevision(context, service, spec, intent);
  const write = specUpdate(view, service, { spec, revisionId: revision.id, rollback, ...stampOf(context) });
  write.changes.push(
    ...revision.changes,
    ...claimChanges(view, service, spec, nowMs),
    ...count.countChanges,
    ...payloadGuards(spec.TaskTemplate.ContainerSpec),
  );
  return { ...admission, ...write, warnings: [...admission.warnings, ...revision.warnings] };
}

/** A rollback reuses the previous revision, so that the tasks that still run it are not replaced. */
function chooseRevision(
  context: WriteContext,
  service: Readonly<Service>,
  spec: ServiceSpec,
  { auth, isAuthFromPrevious, rollback, returnsTo }: Intent,
): { id: RevisionId; changes: Change[]; warnings: string[] } {
  const { revisionId, previousRevisionId } = service;
  const sources = [isAuthFromPrevious ? undefined : revisionId, previousRevisionId];
  const login = auth ? { auth, warnings: [] } : inheritedLogin(context.view, spec.TaskTemplate, sources);
  const warnings = rollback ? [] : login.warnings;
  const previous = rollback && context.view.revisions.get(returnsTo ?? previousRevisionId ?? '');
  const known = [
    ...(previous ? [previous] : []),
    { id: revisionId, taskTemplate: service.spec.TaskTemplate },
  ];
  // A job runs again for every update, and its runs are told apart by their revisions.
  const id = known.find(
    ({ taskTemplate }) => !isJob(spec) && isSameTemplate(taskTemplate, spec.TaskTemplate),
  )?.id;
  if (id === undefined) {
    const object = revisionOf(context, service, spec, login.auth);
    return { id: object.id, changes: [{ op: 'put', table: 'revisions', object }], warnings };
  }
  const fields = { registryAuth: auth };
  return { id, changes: auth ? [{ op: 'patch', table: 'revisions', id, fields }] : [], warnings };
}

function stampOf({ author, access, nowMs }: WriteContext): Pick<SpecChange, 'author' | 'atMs'> {
  return { author: author ?? authorOf(access), atMs: nowMs };
}

/** Deletes the service at once, which frees its name, and marks its tasks for removal in the same transaction. */
export function planRemoval({ view, access, nowMs }: WriteContext, service: Readonly<Service>): Change[] {
  requireInScope(access, 'service', service.spec);
  const tasks = view.tasksOfService(service.id).filter((task) => task.desiredState !== 'remove');
  const changes: Change[] = [
    { op: 'delete', table: 'services', id: service.id, ifVersion: service.version },
    ...archiveAll(service, nowMs),
  ];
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
