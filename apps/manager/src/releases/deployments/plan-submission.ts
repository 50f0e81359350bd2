/**
 * Turns a request into a deployment's record. The request's networks, secrets and configs are stored in the same
 * transaction, because they affect no running task. Pure.
 */
import { giversFirst } from '#libs/compose/changes';
import { mapInSteps } from '#libs/concurrency';
import { parseRegistryAuth } from '#libs/docker-api';
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  stackLabel,
  type Change,
  type ClusterView,
  type NetworkId,
  type ServiceSpec,
} from '#libs/model';
import { failsRequests, isHalted, isOnTrial, latestRollout, stableVersion } from '#libs/orchestrator';
import { documentOf } from '../../api/edge/body.js';
import { requireInScope, type Named } from '../../api/routing/index.js';
import { NetworkCreateDto } from '../../objects/networks/network-create.dto.js';
import { checkedNetworkSpec } from '../../objects/networks/network-rules.js';
import { checkPayload, type PayloadNoun } from '../../objects/secrets-and-configs/payload-rules.js';
import { PayloadSpecDto } from '../../objects/secrets-and-configs/payload-spec.dto.js';
import { changesContent, newVersionChanges } from '../../objects/secrets-and-configs/payload-versions.js';
import { completed } from '../../objects/services/admission/defaults.js';
import { withPayloadIds } from '../../objects/services/admission/dry-run.js';
import { earlierWritersOf } from '../../objects/services/exclusive-volumes.js';
import type { WriteContext } from '../../objects/services/service-changes.js';
import { ServiceSpecDto } from '../../objects/services/service-spec.dto.js';
import { requireWholeData } from './data-undo.js';
import { requireNoUnseenRun } from './awaited-jobs.js';
import {
  historyOf,
  isOpen,
  lastRelease,
  type DeployedService,
  type NewDeployment,
  type ServiceChanges,
  type Step,
} from './deployment-table.js';
import type { DeploymentRequestDto, RemovalDto, ServiceRequestDto } from './deployments.dto.js';
import { isHalfReleased, isUnreleased } from './unreleased.js';
import { requireWritersInTurn, withHandoverOrder, withLateStops } from './handover-order.js';
import { addRecord, requireTurn } from './history.js';
import { isUp } from './judge-service.js';
import { newVolumeNotes, rerunNotes } from './lost-jobs.js';
import { changedByOthers, plainLabelsOf } from './manual-changes.js';
import { withLateCompletions } from './one-off-services.js';
import { requireUsableSecrets, routeSecretNotes } from './route-secrets.js';
import { inOrder, plainly, removalStep, serviceStep, specToRecord, tryOut } from './service-steps.js';
import { requireFreeRoutes, withTakenRoute } from './site-handover.js';
import { planSnapshot } from './snapshot-rules.js';
import {
  contentOf,
  differencesOf,
  fingerprintOf,
  isPartOf,
  isSameSpec,
  loginOf,
  runsOnce,
  servicesOf,
} from './stack-content.js';
import { requireNoAddedWriter } from './added-writers.js';
import { withInheritedPorts } from './taken-ports.js';
import { Transaction } from './transaction.js';
import { withDataNodes } from './left-data.js';
import { withRunningImages } from './unpinned-images.js';
import { inheritedGuardError } from '../../objects/services/admission/guard-rules.js';

export interface Submission {
  record: NewDeployment;
  changes: Change[];
}

/** Yields between services, so that a large stack does not block the manager. */
export function* planSubmission(
  context: WriteContext,
  stack: string,
  request: DeploymentRequestDto,
): Generator<void, Submission> {
  const { view: before } = context;
  requireTurn(before, stack, request);
  if (request.services.length === 0) throw invalidArgument('a deployment needs at least one service');
  const transaction = new Transaction(context);
  const unrecorded = yield* recordExisting(transaction, stack, request);
  yield* each('network', request.networks, (body) => addNetwork(transaction, stack, body));
  yield* each('secret', request.secrets, (body) => putPayload(transaction, stack, 'secret', body));
  yield* each('config', request.configs, (body) => putPayload(transaction, stack, 'config', body));
  const { view } = transaction;
  const sent: DeployedService[] = [];
  yield* each(
    'service',
    request.services.map(({ spec }) => spec),
    () => sent.push(readService(view, stack, request.services[sent.length]!)),
  );

  const removals = (request.remove ?? []).flatMap((removal) => stepToRemove(view, stack, removal, sent));
  const stepsFor = function* (services: readonly DeployedService[]): Generator<void, Step[]> {
    const ordered = yield* orderedSteps(view, stack, services);
    const pruned = removals.filter(({ stage, kind }) => stage === 'prune' && kind === 'service');
    return [
      ...removals.filter(({ stage }) => stage === 'make-way'),
      ...withLateStops(view, [...ordered, ...pruned], services),
      ...removals.filter(({ kind }) => kind !== 'service'),
    ];
  };
  // Plan the steps again with the admitted specs: a token's policy adds labels, so only those show what changes.
  const services = yield* tryOut(transaction, 'deploy', yield* stepsFor(sent), sent);
  const steps = yield* stepsFor(services);
  yield;
  requireWritersInTurn(view, steps, services);
  requireNoAddedWriter(view, steps, services);
  requireFreeRoutes(view, steps, services);
  const removed = steps.flatMap(({ kind, name, action }) =>
    kind === 'service' && (action === 'remove' || action === 'recreate') ? name : [],
  );
  for (const { spec } of services) {
    const error = inheritedGuardError(view, spec, removed);
    if (error !== undefined) throw error;
  }
  for (const step of steps) requireNoUnseenRun(view, step);
  const named = new Set(steps.map(({ kind, name }) => `${kind} ${name}`));
  const stays = (kind: Step['kind'], name: string): boolean => !named.has(`${kind} ${name}`);
  const present = contentOf(view, stack);
  const others = present.services.filter(({ spec }) => stays('service', spec.Name));
  const specs = [...services, ...others].map(({ spec }) => spec);
  requireWholeData(before, stack, specs);
  for (const spec of specs) requireUsableSecrets(before, view, spec);
  const changes = yield* mapInSteps(services, ({ spec }): ServiceChanges[] => {
    const live = view.serviceByName(spec.Name);
    const differences = live ? differencesOf(view, live.spec, spec) : [];
    return differences.length === 0
      ? inheritedChanges(before, stack, spec.Name)
      : [{ name: spec.Name, differences }];
  });
  const snapshot = planSnapshot(transaction.context, { stack, snapshot: request.snapshot, specs, steps });
  const record = addRecord(
    transaction,
    before,
    {
      stack,
      kind: 'deploy',
      state: 'running',
      message: request.message,
      commit: request.commit,
      onFailure: request.onFailure ?? 'stop',
      ...(request.allowErrors && { allowsErrors: true }),
      ...snapshot,
      ...(unrecorded.length > 0 && { unrecorded }),
      notes: [
        ...unrecordedNotes(unrecorded),
        ...snapshot.notes,
        ...rerunNotes(view, steps),
        ...newVolumeNotes(view, steps, services),
        ...routeSecretNotes(before, view, specs),
      ],
      steps,
      content: {
        services: [...services, ...others.map((service) => lastProven(view, stack, service))],
        networks: present.networks.filter(({ spec }) => stays('network', spec.Name)),
        payloads: present.payloads.filter(({ kind, name }) => stays(kind, name)),
      },
      changes: changes.flat(),
    },
    request,
  );
  return { record, changes: transaction.changes };
}

/**
 * Orders the steps by dependency. A service that gives up a port comes before the one that takes it, because a step
 * waits for a port only if an earlier step releases it.
 */
export function* orderedSteps(
  view: ClusterView,
  stack: string,
  services: readonly DeployedService[],
): Generator<void, Step[]> {
  const unordered = yield* mapInSteps(services, (service) =>
    withTakenRoute(
      view,
      withInheritedPorts(view, serviceStep(view, stack, service), service.spec),
      service.spec,
    ),
  );
  const steps = new Map(
    inOrder(withHandoverOrder(view, unordered, services)).map((step) => [step.name, step]),
  );
  const specs = new Map(services.map(({ spec }) => [spec.Name, spec]));
  return giversFirst(
    [...steps.values()],
    ({ name }) => ({ before: view.serviceByName(name)?.spec, after: specs.get(name) }),
    ({ after = [] }) => after.map(({ name }) => steps.get(name)!),
  );
}

/**
 * Returns the service's changes from an open deployment that waits for promotion. The new deployment replaces that one,
 * so it releases those changes too.
 */
function inheritedChanges(view: ClusterView, stack: string, service: string): ServiceChanges[] {
  const replaced = historyOf(view, stack).find(isOpen);
  const isWaiting = replaced?.steps.some(({ name, state }) => name === service && state === 'waiting');
  return isWaiting ? replaced!.changes.filter(({ name }) => name === service) : [];
}

/**
 * Returns the last working version of a service that the deployment does not include. The deployment's success proves
 * nothing about such a service, and a later undo must not bring back a version that failed.
 */
function lastProven(view: ClusterView, stack: string, present: DeployedService): DeployedService {
  const service = view.serviceByName(present.spec.Name)!;
  if (runsOnce(view, service.spec) || latestRollout(service).state === 'untried') return present;
  // Prefer the last release's spec, because a back end counts as stable even if it made its deployment fail.
  const { content } = lastRelease(view, stack) ?? {};
  const released = content?.services.find(({ spec }) => spec.Name === present.spec.Name);
  const last = historyOf(view, stack).findLast(
    ({ kind, steps }) => kind === 'existing' || steps.some(({ objectId }) => objectId === service.id),
  );
  const failed =
    last?.state === 'failed'
      ? last.content.services.find(({ spec }) => spec.Name === present.spec.Name)
      : undefined;
  if (released && failed && isSameSpec(view, service.spec, failed.spec)) return released;
  const stable = stableVersion(service);
  if (stable === undefined) return { ...present, isUnproven: true };
  return { ...present, spec: stable.spec, auth: view.revisions.get(stable.revisionId)?.registryAuth };
}

/**
 * Gives an undo a version to return to, if the stack that runs did not come from a deployment. If it cannot,
 * returns the services that were changed.
 */
function* recordExisting(
  transaction: Transaction,
  stack: string,
  { onFailure }: DeploymentRequestDto,
): Generator<void, string[]> {
  const { view } = transaction;
  const services = servicesOf(view, stack);
  const history = historyOf(view, stack);
  const isFirst = history.length === 0;
  // Ignore jobs after the first deployment: an undo runs none, so a failed one does not matter to it.
  const restored = services.filter(({ spec }) => isFirst || !runsOnce(view, spec));
  if (restored.length === 0 || history.some(isOpen)) return [];
  // Scaling makes no new version. But nobody reviews an automatic undo, so that must not revert a replica count either.
  const ignored = onFailure === 'rollback' ? ['force_update'] : ['force_update', 'replicas'];
  // After a failure, ignore labels and replica counts too, so that they do not make its leftovers a target for an undo.
  if (history.at(-1)?.state !== 'succeeded') {
    ignored.push(...restored.flatMap(({ spec }) => plainLabelsOf(spec)).map(([name]) => `label ${name}`));
    if (restored.some((service) => isUnreleased(view, stack, service))) ignored.push('replicas');
  }
  const running = restored.filter((service) => !isHalted(service));
  const changed = (yield* mapInSteps(running, (each) =>
    changedByOthers(view, history, [each], ignored),
  )).flat();
  if (!isFirst && changed.length === 0) return [];
  // A service with a canary counts as up, because its proven version still serves.
  const isSettled = isFirst || history.at(-1)!.state === 'succeeded';
  const tested = restored.filter((service) => isSettled && isOnTrial(service) && stableVersion(service));
  if (
    isHalfReleased(view, stack) ||
    restored.some((service) => changed.includes(service.spec.Name) && failsRequests(view, service)) ||
    !restored.every((service) => tested.includes(service) || isUp(view, service))
  )
    return isFirst ? [] : changed;
  const content = withDataNodes(
    view,
    withRunningImages(view, withLateCompletions(view, contentOf(view, stack))),
  );
  const proven = content.services.map((service) =>
    tested.some(({ spec }) => spec.Name === service.spec.Name)
      ? lastProven(view, stack, { spec: service.spec, after: [] })
      : service,
  );
  addRecord(transaction, view, {
    stack,
    kind: 'existing',
    state: 'succeeded',
    author: 'unknown',
    onFailure: 'stop',
    notes: [],
    steps: [],
    changes: [],
    content: { ...content, services: proven },
  });
  return [];
}

const unrecordedNotes = (changed: readonly string[]): string[] =>
  changed.length === 0
    ? []
    : [
        `The stack was not up before this deployment, so no undo returns to what was changed by other means in ${changed.join(', ')}.`,
      ];

/** Takes the request's objects of one kind. An error names the object. */
function* each(
  noun: string,
  bodies: readonly object[] | undefined,
  take: (body: object) => void,
): Generator<void> {
  const names = new Set<unknown>();
  for (const body of bodies ?? []) {
    const { Name: name } = body as Partial<Named>;
    if (typeof name !== 'string' || name === '') throw invalidArgument(`every ${noun} needs a Name`);
    if (names.has(name)) throw invalidArgument(`${noun} ${name} is in the deployment twice`);
    names.add(name);
    try {
      take(body);
    } catch (error) {
      throw isEnxameError(error) ? new EnxameError(error.code, `${noun} ${name}: ${plainly(error)}`) : error;
    }
    yield;
  }
}

function labelled<T extends Named>(stack: string, spec: T): T {
  const named = spec.Labels?.[stackLabel] ?? stack;
  if (named !== stack) throw invalidArgument(`its label ${stackLabel} names another stack, ${named}`);
  return { ...spec, Labels: { ...spec.Labels, [stackLabel]: stack } };
}

function addNetwork(transaction: Transaction, stack: string, sent: object): void {
  const { view, access, newId } = transaction.context;
  const body = labelled(stack, documentOf(NetworkCreateDto, sent) as NetworkCreateDto);
  if (view.networkByName(body.Name) !== undefined) return;
  const spec = checkedNetworkSpec(view, access, body);
  transaction.add([{ op: 'put', table: 'networks', object: { id: newId<NetworkId>(), spec, blocks: {} } }]);
}

function putPayload(transaction: Transaction, stack: string, noun: PayloadNoun, sent: object): void {
  const { view, access, newId } = transaction.context;
  const body = labelled(stack, documentOf(PayloadSpecDto, sent) as PayloadSpecDto);
  checkPayload(noun, body);
  const { Driver: _driver, ...spec } = body;
  const table = `${noun}s` as const;
  const stored = noun === 'secret' ? view.secretByName(spec.Name) : view.configByName(spec.Name);
  if (stored === undefined) {
    access.policy?.checkNew(view, noun, spec);
    return transaction.add([{ op: 'put', table, object: { id: newId(), spec } } as Change]);
  }
  requireInScope(access, noun, stored.spec);
  if (!isPartOf(stack, stored.spec))
    throw new EnxameError('conflict', `it already exists and is not part of stack ${stack}`);
  transaction.add(
    changesContent(stored.spec, spec)
      ? newVersionChanges(view, table, stored, { id: newId(), spec })
      : [{ op: 'patch', table, id: stored.id, ifVersion: stored.version, fields: { spec } } as Change],
  );
}

function readService(view: ClusterView, stack: string, request: ServiceRequestDto): DeployedService {
  const sent = labelled(stack, documentOf(ServiceSpecDto, request.spec) as ServiceSpec);
  const spec = specToRecord(view, completed(view, withPayloadIds(view, sent)));
  const live = view.serviceByName(spec.Name);
  const hasSameImage =
    live?.spec.TaskTemplate.ContainerSpec?.Image === spec.TaskTemplate.ContainerSpec?.Image;
  return {
    spec,
    after: (request.after ?? []).map(({ service, required = true }) => ({
      name: service,
      isRequired: required,
    })),
    auth: parseRegistryAuth(request.registryAuth) ?? (hasSameImage ? loginOf(view, live) : undefined),
  };
}

function stepToRemove(
  view: ClusterView,
  stack: string,
  { kind, name, first }: RemovalDto,
  services: readonly DeployedService[],
): Step[] {
  const object = view[`${kind}ByName`](name);
  if (object === undefined) return [];
  if (!isPartOf(stack, object.spec)) throw invalidArgument(`${kind} ${name} is not part of stack ${stack}`);
  if (kind === 'service' && services.some(({ spec }) => spec.Name === name))
    throw invalidArgument(`service ${name} cannot be both deployed and removed`);
  if (kind !== 'service') return [removalStep(kind, name, object.id)];
  const isFirst =
    first ||
    services.some(({ spec }) => earlierWritersOf(view, spec).some(({ service }) => service.id === object.id));
  return [
    {
      ...removalStep(kind, name, object.id, isFirst),
      fingerprint: fingerprintOf(object.spec as ServiceSpec),
    },
  ];
}
