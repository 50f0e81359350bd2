/** Plans a deployment that returns a stack to an earlier one. Pure. */
import { replicasMaxOf, takesOver } from '#libs/compose/changes';
import { mapInSteps } from '#libs/concurrency';
import {
  EnxameError,
  routeSecretsOf,
  serviceLabels,
  stackLabel,
  type Change,
  type ClusterView,
  type NetworkId,
  type ServiceSpec,
} from '#libs/model';
import {
  dependenciesOf,
  exitsOnPurpose,
  findDependency,
  keptSnapshots,
  latestRollout,
  restoredSpec,
  stableVersion,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import type { NetworkCreateDto } from '../../objects/networks/network-create.dto.js';
import { checkedNetworkSpec } from '../../objects/networks/network-rules.js';
import { newVersionChanges } from '../../objects/secrets-and-configs/payload-versions.js';
import { withPayloadIds } from '../../objects/services/admission/dry-run.js';
import { earlierWritersOf } from '../../objects/services/exclusive-volumes.js';
import { planRemoval, type WriteContext } from '../../objects/services/service-changes.js';
import {
  earlierMigration,
  lastingMigrations,
  planDataUndo,
  requireWholeData,
  restoreStep,
  snapshotOffer,
} from './data-undo.js';
import {
  servicesIn,
  historyOf,
  type DeployedService,
  type Deployment,
  type ServiceChanges,
  type StackContent,
  type Step,
} from './deployment-table.js';
import { writtenBy } from './data-history.js';
import { requireWritersInTurn, withLateStops } from './handover-order.js';
import { addRecord, changedSince, requireTurn, undoTarget, type Origin } from './history.js';
import { isUp } from './judge-service.js';
import { withManualChanges } from './manual-changes.js';
import { mountNotes } from './mount-notes.js';
import { completionOf, keptVersionNote, rerunWarnings, withLateCompletions } from './one-off-services.js';
import { stayingNotes, withReturnToData } from './left-data.js';
import { isParked, swapsWithFormer } from './parked-services.js';
import { pauseNotes } from './paused-schedules.js';
import { orderedSteps, type Submission } from './plan-submission.js';
import { removalStep, tryOut } from './service-steps.js';
import { requireFreeRoutes } from './site-handover.js';
import { snapshotFor } from './snapshot-rules.js';
import {
  changedFields,
  contentOf,
  differencesOf,
  isPartOf,
  loginOf,
  runsOnce,
  stateIdOf,
} from './stack-content.js';
import { requireRoom } from './successors.js';
import { Transaction } from './transaction.js';
import { digestNotes, withRecordedImage } from './unpinned-images.js';
import { refusal } from '../refusal.js';

export interface UndoRequest extends Origin {
  to?: number;
  stateId?: string;
  message?: string;
  withData?: boolean;
  allowErrors?: boolean;
  leaderNowMs?: number | undefined;
  /** The failed deployment, if this undo is automatic. */
  cause?: Readonly<Deployment>;
}

export interface Undo extends Submission {
  target: Readonly<Deployment>;
  hasChanges: boolean;
}

/** Yields between services, so that a large stack does not block the manager. */
export function* planUndo(context: WriteContext, stack: string, request: UndoRequest): Generator<void, Undo> {
  const { view: before } = context;
  requireTurn(before, stack, request);
  if (request.stateId !== undefined && request.stateId !== stateIdOf(before, stack))
    throw new EnxameError(
      'conflict',
      `a service of ${stack} was changed after the plan was made. Nothing was undone. Start again, to get a new plan`,
    );
  if (!request.withData) requireWholeData(before, stack);
  const target = undoTarget(before, stack, request.to);
  const since = historyOf(before, stack).filter(({ number }) => number > target.number);
  // An undo adjusts some labels. A repeated undo reuses the previous undo's content, so that it produces the same
  // specs.
  const source = since.at(-1)?.restores === target.number ? since.at(-1)! : target;
  const content = withLateCompletions(before, source.content);
  const transaction = new Transaction(context);
  const dataUndo = request.withData
    ? planDataUndo(
        { ...context, nowMs: request.leaderNowMs ?? context.nowMs },
        target,
        request.to !== undefined,
      )
    : undefined;
  const restoredVolumes = dataUndo?.volumes.map(({ name }) => name) ?? [];
  const staleJobs = dataUndo?.jobs ?? [];
  const notes = dataUndo ? [...dataUndo.notes] : migrationNotes(before, target, since);
  if (request.to === undefined) notes.push(...skippedReleaseNotes(before, since.at(-1)));
  notes.push(...since.flatMap(unrecordedStateNotes));
  const networkIds = restoreNetworks(transaction, stack, content, notes);
  restorePayloads(transaction, stack, content, notes);
  if (request.cause === undefined) requirePayloads(transaction.view, content);
  const hasPrepared = transaction.changes.length > 0;
  const { view } = transaction;

  // Nobody reviews the plan of an automatic undo, so it skips services that no deployment has changed.
  const isCovered = (kind: Step['kind'], name: string): boolean =>
    request.cause === undefined ||
    kind !== 'service' ||
    since.some(({ steps }) =>
      steps.some(
        (step) => step.kind === kind && step.name === name && step.action !== 'keep' && step.hasWritten,
      ),
    );
  const jobs = content.services.filter(({ spec, hasCompleted }) => hasCompleted || runsOnce(view, spec));
  const withoutJobs = new Transaction(transaction.context);
  for (const job of staleJobs) withoutJobs.add(planRemoval(withoutJobs.context, job));
  const wanted = content.services
    .filter(
      (service) => !jobs.includes(service) && !service.isUnproven && isCovered('service', service.spec.Name),
    )
    .map((service) => ({
      ...service,
      spec: specToRestore(withoutJobs.view, withoutStopped(view, service.spec, content), networkIds, jobs),
    }))
    .map((service) =>
      request.cause
        ? { ...service, spec: withManualChanges(view, service.spec, [target, ...since]) }
        : service,
    )
    .map((service) => withRecordedImage(view, withReturnToData(view, service), restoredVolumes));
  if (request.cause !== undefined) wanted.push(...releasedFromJobs(view, content, wanted, jobs));
  const removals = [
    ...staleJobs.map(({ id, spec }) => removalStep('service', spec.Name, id, true)),
    ...surplus(withoutJobs.view, stack, content, networkIds, wanted)
      .filter(({ kind, name }) => isCovered(kind, name))
      // With a data restore, remove surplus services first. If the undo failed before pruning, they would run on the
      // old data.
      .map(
        (step): Step =>
          dataUndo?.volumes.length && step.kind === 'service' ? { ...step, stage: 'make-way' } : step,
      ),
  ];
  const stepsFor = function* (services: readonly DeployedService[]): Generator<void, Step[]> {
    const steps = [
      ...removals.filter(({ stage }) => stage === 'make-way'),
      ...(yield* orderedSteps(view, stack, withOwnOrder(services, content))),
      ...removals.filter(({ stage }) => stage === 'prune'),
    ];
    return withLateStops(view, steps, services);
  };
  const services = yield* tryOut(transaction, 'undo', yield* stepsFor(wanted), wanted);
  const steps = yield* mapInSteps(yield* stepsFor(services), (step): Step => {
    const announcements = mountNotes(view, [step], services, restoredVolumes);
    return announcements.length > 0 ? { ...step, announcements } : step;
  });
  requireWritersInTurn(view, steps, services);
  requireKeptVolumes(view, steps, services);
  if (request.cause === undefined) requireFreeRoutes(view, steps, services);
  const ofMounts = steps.flatMap(({ announcements = [] }) => announcements);
  notes.push(
    ...ofMounts,
    ...pauseNotes(view, target, services),
    ...portNotes(view, services),
    ...rerunWarnings(view, steps, services),
    ...jobs.flatMap(({ spec }) => keptVersionNote(view, spec)),
    // Any other undo has shown these in its plan.
    ...(request.cause ? services.flatMap((service) => stayingNotes(view, service)) : []),
  );
  const data = dataUndo && restoreStep(view, { ...dataUndo, notes: [...dataUndo.notes, ...ofMounts] }, steps);
  notes.push(...digestNotes(view, target, steps, data?.stops ?? []));
  const changes = yield* mapInSteps(services, ({ spec }) => changesOf(view, spec, [target, ...since]));
  const record = addRecord(
    transaction,
    before,
    {
      stack,
      kind: 'undo',
      state: 'running',
      restores: target.number,
      ...(request.cause && { causedBy: request.cause.number, author: request.cause.author }),
      ...(request.allowErrors && { allowsErrors: true }),
      message: request.message,
      commit: target.commit,
      onFailure: 'stop',
      notes,
      data,
      steps,
      content: {
        ...content,
        // A later undo to this one must find the networks that were created again.
        networks: content.networks.map(({ id, spec }) => ({ id: networkIds.get(id) as NetworkId, spec })),
        services: content.services.map(
          (old) =>
            services.find(({ spec }) => spec.Name === old.spec.Name) ?? {
              ...old,
              spec: withNetworkIds(old.spec, networkIds),
            },
        ),
      },
      changes: changes.flat(),
    },
    request,
  );
  if (request.cause === undefined) requireRoom(transaction.context, record);
  const hasChanges = hasPrepared || data !== undefined || steps.some(({ action }) => action !== 'keep');
  return { record, changes: transaction.changes, target, hasChanges };
}

/** Reorders around the jobs and services that an undo leaves out: what waited for one waits for its dependencies instead. */
function withOwnOrder(services: readonly DeployedService[], content: StackContent): DeployedService[] {
  const included = new Set(services.map(({ spec }) => spec.Name));
  return services.map((service) => {
    const after = new Map(service.after.map((each) => [each.name, each]));
    for (const name of after.keys())
      for (const next of included.has(name) ? [] : (servicesIn(content).get(name)?.after ?? []))
        if (!after.has(next.name)) after.set(next.name, next);
    return {
      ...service,
      after: [...after.values()].filter(({ name }) => included.has(name) && name !== service.spec.Name),
    };
  });
}

/** Throws if a change of mode would remove a service, and with it the anonymous volumes that a working version has filled. */
function requireKeptVolumes(
  view: ClusterView,
  steps: readonly Step[],
  services: readonly DeployedService[],
): void {
  for (const { name, action } of steps) {
    const live = action === 'recreate' ? view.serviceByName(name) : undefined;
    if (!live || swapsWithFormer(view, live, services.find(({ spec }) => spec.Name === name)!.spec)) continue;
    if (usesAnonymousVolumes(view, live.id) && stableVersion(live) !== undefined)
      throw refusal(
        `service ${name} would be created again in another mode, and lose its anonymous volumes. If you do not need their data, first run "docker service rm ${name}"`,
      );
  }
}

/**
 * Suggests `--to` if services were changed outside a deployment since the latest one. The user may want to return to
 * that deployment, which the default target skips.
 */
function skippedReleaseNotes(view: ClusterView, latest: Readonly<Deployment> | undefined): string[] {
  if (latest === undefined || latest.kind === 'undo') return [];
  const changed = changedSince(view, latest);
  return changed.length === 0
    ? []
    : [
        `Since deployment ${latest.number}, ${changed.join(', ')} ${changed.length === 1 ? 'was' : 'were'} changed by other means. To take back only that, use --to ${latest.number}.`,
      ];
}

function unrecordedStateNotes({ number, unrecorded }: Readonly<Deployment>): string[] {
  return unrecorded === undefined
    ? []
    : [
        `This skips what ran before deployment ${number}, which was not up and has no record. It had changes by other means in ${unrecorded.join(', ')}.`,
      ];
}

/** Warns that a port which the cluster chose may change. It may have been released, and no record has its number. */
function portNotes(view: ClusterView, services: readonly DeployedService[]): string[] {
  return services.flatMap(({ spec }) => {
    const live = view.serviceByName(spec.Name);
    const held = live === undefined || isParked(live) ? [] : (live.endpoint?.ports ?? []);
    return spec.EndpointSpec?.Ports?.some(
      ({ PublishedPort, TargetPort }) =>
        !PublishedPort && !held.some((port) => port.TargetPort === TargetPort),
    )
      ? `Service ${spec.Name} may get another published port than before, because the cluster chooses it.`
      : [];
  });
}

function migrationNotes(
  view: ClusterView,
  target: Readonly<Deployment>,
  since: readonly Readonly<Deployment>[],
): string[] {
  const { stack, number } = target;
  const restored = since.findLastIndex(({ restores, data }) => restores === number && data?.state === 'done');
  const jobs = since
    .slice(restored + 1)
    .flatMap(({ steps }) => steps)
    .filter(
      ({ isJob, hasWritten, name, action, neverRan }) =>
        hasWritten &&
        !neverRan &&
        (isJob || (action !== 'remove' && completionOf(view, name).completedProgram !== undefined)),
    );
  const notes = [...new Set(jobs.map(({ name }) => name))].map((name) =>
    jobs.some((step) => step.name === name && step.state === 'done')
      ? `Job ${name} has run since then. The data stays migrated: an undo does not change it.`
      : `Job ${name} was started since then, but was not seen to complete. Whatever it changed in the data stays.`,
  );
  const snapshot = snapshotFor(historyOf(view, stack), keptSnapshots(view, stack), number);
  // Many programs migrate when they start, without a job.
  const written = writtenBy(since.slice(restored + 1).filter(({ kind }) => kind === 'deploy'));
  if (snapshot && notes.length === 0 && written.length > 0)
    notes.push(`The data stays as it is, with whatever ${written.join(', ')} did to it since then.`);
  if (snapshot && notes.length > 0) notes.push(snapshotOffer(view, snapshot, number));
  const migrated = earlierMigration(view, target);
  if (migrated !== undefined) notes.push(`${migrated}.`);
  notes.push(...lastingMigrations(view, target));
  const last = since.findLast(({ kind, state, data }) =>
    kind === 'undo' ? data?.state === 'done' : state === 'succeeded',
  );
  if (last?.restores !== undefined && last.restores < number)
    notes.push(
      `Deployment ${last.number} set the data back to that of deployment ${last.restores}, and an undo runs no job. If deployment ${number} needs a migration, deploy it again instead.`,
    );
  return notes;
}

/** Recreates missing networks. Returns a map from each network's recorded ID to its current ID. */
function restoreNetworks(
  transaction: Transaction,
  stack: string,
  { networks }: StackContent,
  notes: string[],
): Map<string, string> {
  const ids = new Map<string, string>();
  for (const { id, spec } of networks) {
    const { view, access, newId } = transaction.context;
    const present = view.networks.get(id) ?? view.networkByName(spec.Name);
    if (present !== undefined && !isPartOf(stack, present.spec)) throw taken('network', spec.Name);
    ids.set(id, present?.id ?? newId());
    if (present !== undefined) continue;
    const admitted = checkedNetworkSpec(view, access, spec as NetworkCreateDto);
    const object = { id: ids.get(id) as NetworkId, spec: admitted, blocks: {} };
    transaction.add([{ op: 'put', table: 'networks', object }]);
    notes.push(`Network ${spec.Name} is created again.`);
  }
  return ids;
}

/** Restores the old versions of secrets and configs under their original names. */
function restorePayloads(
  transaction: Transaction,
  stack: string,
  { payloads }: StackContent,
  notes: string[],
): void {
  for (const { kind, id, name } of payloads) {
    const { view, newId } = transaction.context;
    const table = `${kind}s` as const;
    const [old, present] = [view[table].get(id), view[`${kind}ByName`](name)];
    if (present?.id === id) continue;
    if (old === undefined) {
      const rest = present ? ' Its services get the present content instead.' : '';
      notes.push(
        `The earlier content of ${kind} ${name} was removed by hand, and cannot be restored.${rest}`,
      );
      continue;
    }
    if (present !== undefined && !isPartOf(stack, present.spec)) throw taken(kind, name);
    const spec = { ...old.spec, Name: name };
    transaction.add(
      present === undefined
        ? [{ op: 'patch', table, id, ifVersion: old.version, fields: { spec } } as Change]
        : newVersionChanges(view, table, present, { id: newId(), spec }),
    );
    notes.push(`The ${kind} ${name} gets its earlier content.`);
  }
}

/** Throws if a needed secret or config is gone. `docker stack rm` deletes them, and the history has only their names. */
function requirePayloads(view: ClusterView, { payloads, services }: StackContent): void {
  const used = services.flatMap(({ spec, hasCompleted, isUnproven }) => {
    const { Secrets = [], Configs = [] } = spec.TaskTemplate.ContainerSpec ?? {};
    return hasCompleted || isUnproven || runsOnce(view, spec)
      ? []
      : [...Secrets.map(({ SecretName }) => SecretName), ...Configs.map(({ ConfigName }) => ConfigName)];
  });
  const lost = payloads.filter(({ kind, name }) => used.includes(name) && !view[`${kind}ByName`](name));
  if (lost.length > 0)
    throw refusal(
      `an undo cannot bring back what was removed by hand: ${lost.map(({ kind, name }) => `${kind} ${name}`).join(', ')}. Deploy the Compose file again instead`,
    );
}

function taken(kind: string, name: string): EnxameError {
  return new EnxameError('conflict', `${kind} ${name} now belongs to another stack, or to none`);
}

function specToRestore(
  view: ClusterView,
  earlier: ServiceSpec,
  networkIds: ReadonlyMap<string, string>,
  jobs: readonly DeployedService[],
): ServiceSpec {
  const live = view.serviceByName(earlier.Name);
  const spec = withNetworkIds(withoutUnmetJobs(view, withPayloadIds(view, earlier), jobs), networkIds);
  return live === undefined || isParked(live) ? spec : restoredSpec('stack-undo', live.spec, spec);
}

function withNetworkIds(spec: ServiceSpec, ids: ReadonlyMap<string, string>): ServiceSpec {
  const Networks = spec.TaskTemplate.Networks?.map((network) => ({
    ...network,
    Target: ids.get(network.Target ?? '') ?? network.Target,
  }));
  return Networks ? { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } } : spec;
}

/**
 * Drops dependencies on jobs that have failed or were removed. An undo runs no jobs, so the service would never start.
 */
function withoutUnmetJobs(
  view: ClusterView,
  spec: ServiceSpec,
  jobs: readonly DeployedService[],
): ServiceSpec {
  const met = dependenciesOf(spec).filter(({ name, condition }) => {
    const job = findDependency(view, spec, name);
    const isNamed = ({ spec: { Name } }: DeployedService): boolean =>
      [name, `${spec.Labels?.[stackLabel]}_${name}`].includes(Name);
    const old = jobs.find(isNamed);
    if (old === undefined && condition !== 'completed') return true;
    if (job === undefined) return old === undefined;
    // An undo does not turn a service back into the job that it was.
    return runsOnce(view, job.spec) || old?.hasCompleted ? isUp(view, job) : old === undefined;
  });
  return withDependencies(spec, met);
}

/** Drops dependencies on stopped services, because a service that is created again would wait for them forever. */
function withoutStopped(view: ClusterView, spec: ServiceSpec, { services }: StackContent): ServiceSpec {
  const live = view.serviceByName(spec.Name);
  if ((live !== undefined && !isParked(live)) || replicasMaxOf(spec) === 0) return spec;
  const stopped = services.flatMap((each) => (replicasMaxOf(each.spec) === 0 ? each.spec.Name : []));
  const isStopped = (name: string): boolean =>
    stopped.includes(name) || stopped.includes(`${spec.Labels?.[stackLabel]}_${name}`);
  return withDependencies(
    spec,
    dependenciesOf(spec).filter(({ name }) => !isStopped(name)),
  );
}

function withDependencies(spec: ServiceSpec, met: ReturnType<typeof dependenciesOf>): ServiceSpec {
  if (met.length === dependenciesOf(spec).length) return spec;
  const { name: label } = serviceLabels.startOrder.dependencies;
  const { [label]: _all, ...Labels } = spec.Labels ?? {};
  if (met.length > 0) Labels[label] = met.map(({ name, condition }) => `${name}:${condition}`).join();
  return { ...spec, Labels };
}

/**
 * Returns the services that an automatic undo would otherwise skip, with their dependencies on failed jobs removed.
 * With those dependencies, they could never restart.
 */
function releasedFromJobs(
  view: ClusterView,
  content: StackContent,
  restored: readonly DeployedService[],
  jobs: readonly DeployedService[],
): DeployedService[] {
  return content.services.flatMap(({ spec: { Name }, after }) => {
    const live = view.serviceByName(Name);
    if (live === undefined || runsOnce(view, live.spec)) return [];
    // Skip an unfinished or failed update, because writing its spec would spread that version to all replicas.
    const isProven = stableVersion(live)?.revisionId === live.revisionId;
    if (!isProven && latestRollout(live).state !== 'untried') return [];
    if (restored.some(({ spec }) => spec.Name === Name)) return [];
    const spec = withoutUnmetJobs(view, live.spec, jobs);
    return spec === live.spec ? [] : { spec, after, auth: loginOf(view, live) };
  });
}

/** Steps that remove what the stack did not have then. */
function surplus(
  view: ClusterView,
  stack: string,
  content: StackContent,
  networkIds: ReadonlyMap<string, string>,
  wanted: readonly DeployedService[],
): Step[] {
  const present = contentOf(view, stack);
  // A job that has become a service is removed too, because turning it back would run it.
  const isAdded = (spec: ServiceSpec): boolean => {
    const old = servicesIn(content).get(spec.Name);
    if (old === undefined) return true;
    if (runsOnce(view, spec)) return false;
    return old.hasCompleted ? !exitsOnPurpose(spec) : runsOnce(view, old.spec);
  };
  const isInTheWay = (added: ServiceSpec): boolean =>
    wanted.some(
      ({ spec }) =>
        earlierWritersOf(view, spec).some(({ service }) => service.spec.Name === added.Name) ||
        takesOver({ before: view.serviceByName(spec.Name)?.spec, after: spec }, { before: added }),
    );
  return [
    ...present.services
      .filter(({ spec }) => isAdded(spec))
      .map(({ spec }) =>
        removalStep('service', spec.Name, view.serviceByName(spec.Name)!.id, isInTheWay(spec)),
      ),
    ...present.payloads
      .filter(({ kind, name }) => !content.payloads.some((old) => old.kind === kind && old.name === name))
      .filter(
        ({ kind, name }) =>
          kind !== 'secret' || !wanted.some(({ spec }) => routeSecretsOf(spec).includes(name)),
      )
      .map(({ kind, name, id }) => removalStep(kind, name, id)),
    ...present.networks
      .filter(({ id }) => ![...networkIds.values()].includes(id))
      .map(({ id, spec }) => removalStep('network', spec.Name, id)),
  ];
}

function changesOf(
  view: ClusterView,
  spec: ServiceSpec,
  history: readonly Readonly<Deployment>[],
): ServiceChanges[] {
  const live = view.serviceByName(spec.Name)?.spec;
  const differences = live ? differencesOf(view, live, spec) : [];
  if (live === undefined || differences.length === 0) return [];
  if (isParked(view.serviceByName(spec.Name)!)) return [{ name: spec.Name, differences }];
  const unlike = history
    .flatMap(({ content }) => servicesIn(content).get(spec.Name) ?? [])
    .map((each) => changedFields(view, live, each.spec));
  const overwrites = differences
    .map(({ field }) => field)
    .filter((field) => unlike.every((fields) => fields.includes(field)));
  return [{ name: spec.Name, differences, overwrites }];
}
