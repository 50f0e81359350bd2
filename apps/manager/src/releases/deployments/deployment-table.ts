/** The record of a stack's deployment. The leader executes the deployment, and clients only watch it. */
import { overlappingSites, replicasMaxOf, type Difference } from '#libs/compose/changes';
import {
  FeatureTable,
  isJob,
  isWanted,
  memoized,
  satisfiesConstraints,
  stackLabel,
  type ClusterView,
  type Draft,
  type NetworkSpec,
  type Node,
  type ObjectMeta,
  type RegistryAuth,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskImage,
} from '#libs/model';
import {
  dependenciesOf,
  findDependency,
  isHalted,
  isScheduled,
  mayBeRunning,
  resolveNode,
  restartConditionOf,
  runs,
  withDigest,
  type HeldService,
  type NodeReference,
} from '#libs/orchestrator';
import { hash } from 'node:crypto';
import type { Access } from '../../api/routing/index.js';

/** `waiting` means that only a promotion is missing. The last four states are final. */
export const deploymentStates = [
  'running',
  'waiting',
  'succeeded',
  'failed',
  'cancelled',
  'replaced',
] as const;
export type DeploymentState = (typeof deploymentStates)[number];

/** `existing` records a stack that was deployed or changed by other means, so that the next deployment can be undone. */
export const deploymentKinds = ['deploy', 'undo', 'existing'] as const;
export const failureActions = ['stop', 'rollback'] as const;
export const objectKinds = ['service', 'secret', 'config', 'network'] as const;
/** `recreate`: the mode changes, which an update cannot do. `keep`: the spec stays, but the service must still prove that it runs. */
export const stepActions = ['create', 'update', 'recreate', 'keep', 'remove'] as const;

/**
 * `ready`: a new service has started, but is still monitored. `waiting`: it needs a promotion. `refused`: the cluster
 * rejected the change. Only stored records have `failing`.
 */
export const stepStates = [
  'queued',
  'running',
  'ready',
  'waiting',
  'failing',
  'done',
  'failed',
  'rolled-back',
  'refused',
  'cancelled',
  'skipped',
] as const;
export type StepState = (typeof stepStates)[number];

/** A step starts when all steps of the earlier stages are done. */
export const stages = ['make-way', 'services', 'prune'] as const;

export interface Dependency {
  name: string;
  /** If a required dependency fails, the dependent service is not changed. */
  isRequired: boolean;
}

export interface Step {
  stage: (typeof stages)[number];
  kind: (typeof objectKinds)[number];
  name: string;
  action: (typeof stepActions)[number];
  state: StepState;
  text: string;
  after?: Dependency[];
  /** The service runs once to completion, as a migration does. */
  isJob?: true;
  /** No version of the service ran before this step. */
  isNew?: true;
  objectId?: string;
  /** The fingerprint of the service's spec when the step was planned. */
  fingerprint?: string;
  rolloutId?: string;
  /** The step has changed its object. A `keep` step writes its service only to retry it. */
  hasWritten?: true;
  /** The store's index when the step was planned or done. A crash after that has the service checked again at the end. */
  doneAtIndex?: number;
  /** The service was checked again after a crash, so the next crash fails the step. */
  hasCrashed?: true;
  /** The service is unchanged, and its tasks were failing when the deployment began. */
  wasFailing?: true;
  /** For an unchanged service: whether it passed its `enxame.check` when the deployment began. */
  passedCheck?: boolean;
  /** The service is down for a moment, and others may need it. */
  hasGap?: true;
  /** Why the step has failed, while its service goes back or its job's last try ends. */
  failure?: string;
  /** What became of the service after a failure or a cancellation. `isWarning`: it is stopped, or has not gone back. */
  outcome?: { text: string; isWarning?: true };
  /** The job was removed before any of its tasks had started. */
  neverRan?: true;
  /**
   * The service was changed or removed outside this deployment. No automatic undo follows, because it would overwrite
   * that change.
   */
  isOverridden?: true;
  /** The service takes over requests from another one, possibly only at the deployment's end. */
  takesRoute?: true;
  /** The service hands routes over to another one, and keeps them until all services are up. */
  keepsSites?: true;
  /** The service stays on its dependents' old networks until all services are up. */
  keepsNetworks?: true;
  /** New sites that overlap another service's route. Gateways leave them out until the step is done, which empties this. */
  withheldSites?: string[];
  /** The service had 0 replicas when the step wrote it. */
  wasStopped?: true;
  /** The `programOf` the version that the step found, if that had run once and exited. */
  completedProgram?: string;
  /** Like `completedProgram`, for a program that may exit for good but was still running. */
  runningProgram?: string;
  /** The targets of the published ports that it takes from a service which served them. */
  inheritedPorts?: number[];
  /** Who had paused the schedule that this step has ended. */
  pausedBy?: string;
  /** The deployment's notes that announce this step. They are not shown if it did not happen. */
  announcements?: string[];
  warnings?: string[];
}

export const dataActions = ['snapshot', 'restore'] as const;

export interface DataVolume {
  name: string;
  /** The result for this volume. */
  text?: string;
  /** Stored before the swap, and as a label of the new volume. Without `isRestored`, the swap's outcome is unknown. */
  swapId?: string;
  isRestored?: true;
  replaced?: { name: string; node: NodeReference };
}

/** The step that takes or restores a snapshot. No other step starts until it is done. */
export interface DataStep {
  action: (typeof dataActions)[number];
  state: Extract<StepState, 'running' | 'done' | 'failed' | 'cancelled'>;
  text: string;
  volumes: DataVolume[];
  snapshotId?: string;
  /** The services that stop for a restore, from when `isStopping` is set. */
  stops: string[];
  isStopping?: true;
  /** The deployment's notes that announce this step. They are dropped if it does not succeed. */
  announcements?: string[];
}

export interface DeployedService {
  spec: ServiceSpec;
  after: Dependency[];
  /** The registry login. The API never returns it. */
  auth?: RegistryAuth;
  /** The deployment did not include it, and no version of it had worked. An undo leaves it as it is. */
  isUnproven?: true;
  /** It is no job, but had done its work and exited when the deployment succeeded. An undo does not run it again. */
  hasCompleted?: true;
  /** What the spec's tag meant when the deployment succeeded, if the spec has no digest. */
  image?: TaskImage;
  /** By slot: where its replicas had anonymous volumes or a host path when the deployment succeeded. */
  dataNodes?: Record<number, NodeReference>;
  /** Where its tasks mounted anonymous volumes then, if that is known. */
  anonymousPaths?: string[];
}

/** The spec with the digest of the image that its tag meant, if that was recorded. */
export function pinnedSpecOf({ spec, image }: Pick<DeployedService, 'spec' | 'image'>): ServiceSpec {
  return image === undefined ? spec : { ...spec, TaskTemplate: withDigest(spec.TaskTemplate, image.digest) };
}

/** The whole stack after a deployment, including the parts that the deployment does not change. */
export interface StackContent {
  services: DeployedService[];
  networks: { id: string; spec: NetworkSpec }[];
  /** The store keeps the contents of these secrets and configs, as old versions, for as long as a record lists them. */
  payloads: { kind: 'secret' | 'config'; id: string; name: string }[];
}

export interface ServiceChanges {
  name: string;
  differences: Difference[];
  /** In an undo: the fields whose current value was set outside any deployment. */
  overwrites?: string[];
}

/** A deployment that may have changed the stack's data, through its `jobs` or any service that it has `written`. */
export interface DataChange {
  number: number;
  hasSucceeded: boolean;
  jobs: string[];
  written: string[];
}

export interface DataState {
  /** The deployment that released the version that runs. An undo is never that deployment. */
  version: number;
  /** Oldest first. */
  changes: DataChange[];
}

export interface Deployment extends ObjectMeta {
  /** `STACK.NUMBER` */
  id: string;
  stack: string;
  number: number;
  kind: (typeof deploymentKinds)[number];
  state: DeploymentState;
  /** By the leader's clock, unlike `createdAtMs`, which is by that of the manager that took the request. */
  begunAtMs?: number;
  /** Set only if a migration has written the row since it ended. Otherwise `updatedAtMs` is its end. */
  endedAtMs?: number;
  /** Why the deployment did not succeed. */
  reason?: string;
  author: string;
  /** Every step is authorized with the rights that the author had when the deployment was accepted. */
  caller: Pick<Access, 'token' | 'role' | 'stacks'>;
  message?: string;
  commit?: string;
  requestId?: string;
  onFailure: (typeof failureActions)[number];
  /** In an undo: the deployment that it returns to, and the failed one that started it automatically. */
  restores?: number;
  causedBy?: number;
  /** Failed requests and checks do not fail it, as for a maintenance page. */
  allowsErrors?: true;
  /** For a success: the unchanged services that were failing before it, and still are. */
  notUp?: string[];
  /** For a success: what it has not shown to work, beside the doubts of its rollouts. */
  unconfirmed?: string[];
  /** The services that were changed by other means before it, in a stack that was not up. No record has that state. */
  unrecorded?: string[];
  /** The undo that this deployment's failure started. */
  undoneBy?: number;
  cancel?: { by: string; stopsJobs: boolean };
  notes: string[];
  content: StackContent;
  changes: ServiceChanges[];
  data?: DataStep;
  /** The state of the data when the deployment began, and the one that an undo aims for. See `data-history.ts`. */
  dataBefore?: DataState;
  undoesTo?: DataState;
  steps: Step[];
}

export function isOpen({ state }: Pick<Deployment, 'state'>): boolean {
  return state === 'running' || state === 'waiting';
}

export const deployments = new FeatureTable<Deployment, 'open', 'stack'>({
  name: 'deployments/deployment',
  // The store itself refuses a second open deployment of a stack.
  unique: { open: (row) => (isOpen(row) ? row.stack : undefined) },
  indexes: { stack: ({ stack }) => stack },
  events: {
    type: 'deployment',
    isHistory: true,
    attributes: ({ stack, number, kind, state, author }) => ({
      name: stack,
      number: String(number),
      kind,
      state,
      author,
    }),
  },
});

/** Oldest first. */
export function historyOf(view: ClusterView, stack: string): Readonly<Deployment>[] {
  return deployments.where(view, 'stack', stack).toSorted((a, b) => a.number - b.number);
}

/** The stack's last deployment that succeeded. */
export const lastRelease = (view: ClusterView, stack: string): Readonly<Deployment> | undefined =>
  historyOf(view, stack).findLast(({ state }) => state === 'succeeded');

const stackOf = ({ Labels }: ServiceSpec): string => Labels?.[stackLabel] ?? '';

const openStepsOf = (view: ClusterView, spec: ServiceSpec): readonly Step[] =>
  deployments.find(view, 'open', stackOf(spec))?.steps ?? [];

export function latestDeployments(view: ClusterView): Readonly<Deployment>[] {
  const latest = new Map<string, Readonly<Deployment>>();
  for (const row of deployments.rows(view).all())
    if (row.number > (latest.get(row.stack)?.number ?? 0)) latest.set(row.stack, row);
  return [...latest.values()];
}

/** The specs that open deployments have yet to write. */
export const comingSpecs = (view: ClusterView): readonly ServiceSpec[] => comingIn(deployments.rows(view));

const comingIn = memoized((rows: ReturnType<typeof deployments.rows>) =>
  [...rows.all()].filter(isOpen).flatMap(({ steps, content }) => {
    const queued = new Set(steps.flatMap(({ name, state }) => (state === 'queued' ? name : [])));
    return content.services.flatMap(({ spec }) => (queued.has(spec.Name) ? spec : []));
  }),
);

/** Both ends of each open deployment. Nobody outside its stack may take or remove what they refer to, or an undo could fail. */
export const reservationsIn = (view: ClusterView): readonly { stack: string; specs: ServiceSpec[] }[] =>
  reservedBy(deployments.rows(view));

const reservedBy = memoized((table: ReturnType<typeof deployments.rows>) => {
  const rows = [...table.all()].sort((a, b) => a.number - b.number);
  const served = new Map(rows.flatMap((row) => (row.state === 'succeeded' ? [[row.stack, row]] : [])));
  return rows.filter(isOpen).map(({ stack, content }) => ({
    stack,
    specs: [...content.services, ...(served.get(stack)?.content.services ?? [])].map(({ spec }) => spec),
  }));
});

/** The stack whose open deployment needs an object. */
export function reserverOf(
  view: ClusterView,
  uses: (spec: ServiceSpec) => boolean | undefined,
  exceptStack?: string,
): string | undefined {
  return reservationsIn(view).find(({ stack, specs }) => stack !== exceptStack && specs.some(uses))?.stack;
}

/** True if the service is held for a job. Only an undo restores data, so this holds for any other deployment. */
export const isForJob = (view: ClusterView, { stack }: Readonly<HeldService>): boolean =>
  deployments.find(view, 'open', stack)?.kind === 'deploy';

export function isBeingDeployed(view: ClusterView, { id, spec }: Readonly<Service>): boolean {
  return openStepsOf(view, spec).some(({ objectId }) => objectId === id);
}

/** The services that a deployment has changed, and may still fail. */
export const judgedSteps = (row: Readonly<Deployment> | undefined): readonly Step[] =>
  row?.kind === 'deploy' && isOpen(row)
    ? row.steps.filter(({ stage, hasWritten }) => stage === 'services' && hasWritten)
    : [];

/** True while the task's deployment is open, or did not succeed and has barred it from the node of the last release's data. */
export function awaitsVerdict(
  view: ClusterView,
  { id, spec, revisionId }: Readonly<Service>,
  task: Readonly<Task>,
): boolean {
  const history = historyOf(view, stackOf(spec));
  const isOwn = ({ objectId, hasWritten }: Step): boolean => objectId === id && hasWritten === true;
  if (task.revisionId === revisionId && judgedSteps(history.at(-1)).some(isOwn)) return true;
  const at = history.findLastIndex(({ state }) => state === 'succeeded');
  const { dataNodes = {} } = history[at]?.content.services.find((each) => each.spec.Name === spec.Name) ?? {};
  const home = dataNodes[task.slot] && resolveNode(view, dataNodes[task.slot]!);
  const { Constraints } = view.revisions.get(task.revisionId)?.taskTemplate.Placement ?? {};
  return (
    home !== undefined &&
    !satisfiesConstraints(home, Constraints) &&
    history.slice(at + 1).some(({ kind, steps }) => kind === 'deploy' && steps.some(isOwn))
  );
}

const rolloutSteps = memoized(
  (steps: readonly Step[]) =>
    new Map(steps.flatMap((step) => (step.rolloutId === undefined ? [] : [[step.objectId, step]]))),
);

/** The sites that gateways leave out for the service. After the deployment, they stay out until a rollout succeeds. */
export function withheldSitesOf(view: ClusterView, service: Readonly<Service>): string[] {
  const { id, spec, rollouts, stableRevisionId } = service;
  for (const row of historyOf(view, stackOf(spec)).reverse()) {
    const step = rolloutSteps(row.steps).get(id);
    if (step === undefined) continue;
    if (step.withheldSites?.length === 0 && isHalted(service)) return takenSites(view, spec);
    const since = rollouts?.slice(rollouts.findLastIndex(({ state }) => state === 'succeeded') + 1);
    const isUnproven = since?.some((each) => each.id === step.rolloutId);
    return isOpen(row) || isUnproven || stableRevisionId === undefined ? (step.withheldSites ?? []) : [];
  }
  return [];
}

/** The sites that a new service has taken from the wider routes of the last release. They go back there if it is stopped. */
function takenSites(view: ClusterView, after: ServiceSpec): string[] {
  const released = lastRelease(view, stackOf(after))?.content.services ?? [];
  const sites = released.flatMap(({ spec }) => {
    const still = overlappingSites({ after }, view.serviceByName(spec.Name)?.spec);
    return overlappingSites({ after }, spec).filter((site) => still.includes(site));
  });
  return [...new Set(sites)];
}

/** Identifies what a version runs. Its code may be in a config. */
export function programOf({ Name, TaskTemplate: { ContainerSpec, RestartPolicy } }: ServiceSpec): string {
  const { Image = '', Command, Args, Env, Configs = [], Secrets = [] } = ContainerSpec ?? {};
  const parts = [
    Name,
    Image,
    Command ?? [],
    Args ?? [],
    Env ?? [],
    RestartPolicy?.Condition,
    ...Configs.map(({ ConfigID }) => ConfigID),
    ...Secrets.map(({ SecretID }) => SecretID),
  ];
  return hash('sha256', JSON.stringify(parts)).slice(0, 16);
}

/** True if the tasks of the service's proven version have all exited with code 0. */
function hasExitedForGood(view: ClusterView, version: ServiceSpec): boolean {
  const service = view.serviceByName(version.Name);
  const stable = view.revisions.get(service?.stableRevisionId ?? '');
  if (!service || !stable || isJob(version) || isScheduled(view, service)) return false;
  // A program that has listened on its ports is a server that was shut down.
  if (service.rollouts?.some(({ servedPorts }) => servedPorts !== undefined)) return false;
  if (programOf({ ...version, TaskTemplate: stable.taskTemplate }) !== programOf(version)) return false;
  const tasks = view.tasksOfService(service.id).filter(({ revisionId }) => revisionId === stable.id);
  return tasks.length > 0 && tasks.every(({ status }) => status.state === 'complete');
}

/** True if this version, which is no job, had run once and exited, as its tasks or the deployments that saw it show. */
export function hasCompletedBefore(view: ClusterView, version: ServiceSpec | undefined): boolean {
  if (version === undefined || restartConditionOf(version) === 'any') return false;
  const program = programOf(version);
  if (version.Labels?.[stackLabel] && hasExitedForGood(view, version)) return true;
  for (const { content, steps } of historyOf(view, stackOf(version)).reverse()) {
    if (content.services.some(({ spec, hasCompleted }) => hasCompleted && programOf(spec) === program))
      return true;
    const seen = steps.find((step) => (step.completedProgram ?? step.runningProgram) === program);
    if (seen !== undefined) return seen.completedProgram !== undefined;
  }
  return false;
}

/** The spec with 0 replicas from which an open deployment starts the service. Its proven version may be long retired. */
export function stoppedSpecOf(view: ClusterView, { id, spec }: Readonly<Service>): ServiceSpec | undefined {
  const [open, ...earlier] = historyOf(view, stackOf(spec)).reverse();
  const stepIn = ({ steps }: Readonly<Deployment>) => steps.find(({ objectId }) => objectId === id);
  if (open === undefined || !isOpen(open) || !stepIn(open)?.wasStopped) return undefined;
  const last = earlier.find((row) => row.state === 'succeeded' || stepIn(row)?.state === 'done');
  const stopped = last?.content.services.find((each) => each.spec.Name === spec.Name)?.spec;
  return spec.Mode?.Replicated && stopped && replicasMaxOf(stopped) === 0 ? stopped : undefined;
}

/** True once a service has been removed early, to free its port or data. */
export const hasMadeWay = (steps: readonly Step[]): boolean =>
  steps.some(({ stage, hasWritten }) => stage === 'make-way' && hasWritten);

/** True while a deployment waits for the job's run to end. */
export function isDeployedJob(view: ClusterView, { id, spec }: Readonly<Service>): boolean {
  return openStepsOf(view, spec).some(
    ({ isJob, objectId, state }) => isJob && objectId === id && ['running', 'failing'].includes(state),
  );
}

/** True for a started task of a deployment's job. A drain lets it finish. */
export function finishesOnItsNode(view: ClusterView, task: Readonly<Task>): boolean {
  const service = view.services.get(task.serviceId);
  return service !== undefined && isWanted(task) && mayBeRunning(task) && isDeployedJob(view, service);
}

/** The running jobs of the stack's deployment that depend on the service, directly or through other services. */
function jobsNeeding(view: ClusterView, { spec }: Readonly<Service>): Readonly<Service>[] {
  const steps = openStepsOf(view, spec);
  return steps.flatMap(({ isJob, objectId = '' }) => {
    const job = isJob ? view.services.get(objectId) : undefined;
    if (!job || !view.tasksOfService(job.id).some((task) => finishesOnItsNode(view, task))) return [];
    const needed = new Set([job.spec.Name]);
    for (const user of needed) {
      for (const { name } of steps.find((step) => step.stage === 'services' && step.name === user)?.after ??
        [])
        needed.add(name);
      const own = view.serviceByName(user)?.spec;
      for (const { name } of own ? dependenciesOf(own) : [])
        needed.add(findDependency(view, own!, name)?.spec.Name ?? name);
    }
    return spec.Name !== job.spec.Name && needed.has(spec.Name) ? job : [];
  });
}

export const isNeededByJob = (view: ClusterView, service: Readonly<Service>): boolean =>
  jobsNeeding(view, service).length > 0;

/** The running jobs of deployments that would be cut short if these services stopped. */
export function jobsCutShortBy(
  view: ClusterView,
  services: readonly Readonly<Service>[],
): Readonly<Service>[] {
  const jobs = services.flatMap((service) =>
    view.tasksOfService(service.id).some((task) => finishesOnItsNode(view, task))
      ? service
      : jobsNeeding(view, service),
  );
  return [...new Set(jobs)];
}

/** The jobs that a drained node still runs, or still runs a dependency of. */
export function jobsAwaitedBy(view: ClusterView, { id, spec }: Readonly<Node>): Readonly<Service>[] {
  if (spec.Availability !== 'drain') return [];
  const jobs = view.tasksOfNode(id).flatMap((task) => {
    const service = view.services.get(task.serviceId);
    if (service === undefined) return [];
    if (finishesOnItsNode(view, task)) return service;
    return runs(task) ? jobsNeeding(view, service) : [];
  });
  return [...new Set(jobs)];
}

/** True if an undo of the job's stack has succeeded since the job was written. An undo leaves a failed job as it is. */
export function isUndoneJob(view: ClusterView, { spec, revisionId }: Readonly<Service>): boolean {
  const writtenAt = view.revisions.get(revisionId)?.version ?? Infinity;
  return (
    isJob(spec) &&
    historyOf(view, stackOf(spec)).some(
      ({ kind, state, version }) => kind === 'undo' && state === 'succeeded' && version > writtenAt,
    )
  );
}

/** The secrets and configs that an undo may need. */
export function payloadsOfDeployments(view: ClusterView): string[] {
  return [...deployments.rows(view).all()].flatMap(({ content }) => content.payloads.map(({ id }) => id));
}

/** Looks up the services of a deployment by name. */
export const servicesIn = memoized(
  (content: Readonly<StackContent>) => new Map(content.services.map((each) => [each.spec.Name, each])),
);

export const specIn = ({ content }: Pick<Deployment, 'content'>, name: string): ServiceSpec | undefined =>
  servicesIn(content).get(name)?.spec;

/** A service's spec now, and as the deployment wants it. */
export const changeOf = (view: ClusterView, deployment: Pick<Deployment, 'content'>, name: string) => ({
  before: view.serviceByName(name)?.spec,
  after: specIn(deployment, name),
});

const progressOf = memoized(({ steps, data }: Readonly<Deployment>) => ({
  hasBegun: data === undefined || data.state === 'done',
  hasQueued: steps.some(
    ({ stage, state, action }) => stage !== 'prune' && state === 'queued' && action !== 'keep',
  ),
  written: new Set(steps.flatMap(({ objectId, hasWritten }) => (hasWritten ? objectId : []))),
  gaps: steps.filter(({ hasGap, state }) => hasGap && (state === 'running' || state === 'ready')),
}));

/**
 * Whether the service's requests count towards the deployment's verdict now: from its own change on, or else from the
 * last change in its stack, and never during another service's announced gap.
 */
export function countsRequests(deployment: Readonly<Deployment>, { id }: Readonly<Service>): boolean {
  const { hasBegun, hasQueued, written, gaps } = progressOf(deployment);
  return hasBegun && (written.has(id) || !hasQueued) && gaps.every(({ objectId }) => objectId === id);
}

export type NewDeployment = Draft<Deployment>;
