/**
 * Plans a deployment's steps for services, and writes them. The dry run at submission and the leader use the same
 * writes. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  EnxameError,
  invalidArgument,
  isEnxameError,
  isJob,
  stackLabel,
  type Change,
  type ClusterView,
  type Rollout,
  type Service,
  type ServiceId,
  type ServiceSpec,
} from '#libs/model';
import { amended, latestRollout, usesAnonymousVolumes } from '#libs/orchestrator';
import { modeOf } from '../../objects/services/admission/defaults.js';
import {
  planCreate,
  planRemoval,
  planRestore,
  planUpdate,
  type ServiceWrite,
  type WriteContext,
} from '../../objects/services/service-changes.js';
import { checkTask } from '../../objects/services/service-rules.js';
import { historyOf, type DeployedService, type Deployment, type Step } from './deployment-table.js';
import { onFormerService, planParkingAside, swapsWithFormer } from './parked-services.js';
import { differencesOf, fingerprintOf, isPartOf, runsOnce, withAutoscaledCount } from './stack-content.js';
import { Transaction } from './transaction.js';

export function serviceStep(view: ClusterView, stack: string, { spec, after }: DeployedService): Step {
  const live = view.serviceByName(spec.Name);
  if (live !== undefined && !isPartOf(stack, live.spec))
    throw new EnxameError(
      'conflict',
      `service ${spec.Name} already exists and is not part of stack ${stack}`,
    );
  return {
    stage: 'services',
    kind: 'service',
    name: spec.Name,
    action: actionFor(view, live?.spec, spec),
    state: 'queued',
    text: '',
    after,
    ...(runsOnce(view, spec) && { isJob: true }),
    ...(live && { objectId: live.id, fingerprint: fingerprintOf(live.spec) }),
  };
}

function actionFor(view: ClusterView, live: ServiceSpec | undefined, spec: ServiceSpec): Step['action'] {
  if (live === undefined) return 'create';
  if (modeOf(live) !== modeOf(spec)) return 'recreate';
  return differencesOf(view, live, spec).length > 0 ? 'update' : 'keep';
}

/**
 * Returns the spec to record for a service. An unchanged service is not written, so admission never sees what was sent.
 * Its live spec is recorded instead, because an undo writes records with its own caller's rights.
 */
export function specToRecord(view: ClusterView, sent: ServiceSpec): ServiceSpec {
  const live = view.serviceByName(sent.Name)?.spec;
  if (live === undefined || actionFor(view, live, sent) !== 'keep') return sent;
  checkTask(sent.TaskTemplate);
  return live;
}

export function removalStep(kind: Step['kind'], name: string, objectId: string, isFirst = false): Step {
  const stage = isFirst ? 'make-way' : 'prune';
  return { stage, kind, name, action: 'remove', state: 'queued', text: '', objectId };
}

/** Adds the service's changes to the transaction. Throws if admission rejects the spec. */
export function writeService(
  transaction: Transaction,
  kind: Deployment['kind'],
  { spec, auth }: DeployedService,
): ServiceWrite {
  const found = transaction.view.serviceByName(spec.Name);
  let live = found;
  if (live !== undefined && modeOf(live.spec) !== modeOf(spec)) {
    // Park the service to keep its volumes, because the deployment may still fail. An undo's plan has its own check.
    const keepsData =
      (kind === 'deploy' || swapsWithFormer(transaction.view, live, spec)) &&
      !isJob(live.spec) &&
      usesAnonymousVolumes(transaction.view, live.id);
    transaction.add((keepsData ? planParkingAside : planRemoval)(transaction.context, live));
    live = undefined;
  }
  const update = (context: WriteContext, service: Readonly<Service>): ServiceWrite => {
    const wanted = withAutoscaledCount(spec, service.spec);
    return kind === 'undo'
      ? planRestore(context, service, {
          spec: wanted,
          // On restored data the newer version is no longer proven, so it is neither spared nor returned to.
          action: isDataRestored(context.view, spec.Labels?.[stackLabel] ?? '') ? 'restore' : 'undo',
          isWithStack: true,
          auth,
        })
      : planUpdate(context, service, wanted, { version: service.version, auth, isWithStack: true });
  };
  const { context } = transaction;
  const write =
    live === undefined
      ? (onFormerService(context, spec, update) ??
        planCreate(context, context.newId<ServiceId>(), spec, auth))
      : update(context, live);
  return accepted(transaction, live ? write : { ...write, changes: withAddressesOf(found, write.changes) });
}

/** Adds the write to the transaction, or throws its first refusal. */
export function accepted(transaction: Transaction, write: ServiceWrite): ServiceWrite {
  if (write.refusals.length > 0) throw write.refusals[0];
  transaction.add(write.changes);
  return write;
}

/**
 * Gives the rollout that has just begun the rules of a deployment. With `inheritedPorts`, it also fails unless its tasks
 * listen on those.
 */
export function markDeployed(
  transaction: Transaction,
  name: string,
  {
    allowsErrors,
    awaitsAnyPort,
    inheritedPorts,
  }: Pick<Rollout, 'allowsErrors' | 'awaitsAnyPort'> & Pick<Step, 'inheritedPorts'> = {},
): void {
  const service = transaction.view.serviceByName(name)!;
  const inherited = inheritedPorts && {
    servedPorts: {
      ...Object.fromEntries(inheritedPorts.map((port) => [port, 'one' as const])),
      ...latestRollout(service).servedPorts,
    },
  };
  const { rollouts } = amended(service, {
    isDeployed: true,
    ...(allowsErrors && { allowsErrors }),
    ...(awaitsAnyPort && { awaitsAnyPort }),
    ...inherited,
  });
  transaction.add([{ op: 'patch', table: 'services', id: service.id, fields: { rollouts } }]);
}

/** A service in a new mode keeps the virtual addresses, which its callers may never look up again. The allocator corrects the rest. */
export function withAddressesOf(old: Readonly<Service> | undefined, changes: Change[]): Change[] {
  if (old?.endpoint === undefined) return changes;
  const endpoint = { ...old.endpoint, ports: [] };
  return changes.map((change) => {
    if (change.table !== 'services') return change;
    if (change.op === 'put') return { ...change, object: { ...change.object, endpoint } };
    return change.op === 'patch' ? { ...change, fields: { ...change.fields, endpoint } } : change;
  });
}

/** True if an undo has replaced data since the stack's last deployment that succeeded. */
export function isDataRestored(view: ClusterView, stack: string): boolean {
  const history = historyOf(view, stack);
  return history
    .slice(history.findLastIndex(({ state }) => state === 'succeeded') + 1)
    .some(({ data }) => data?.volumes.some(({ swapId }) => swapId !== undefined));
}

/**
 * Runs the steps on a copy of the store, so that any rejection happens before the first change. Returns the services
 * with the specs that the cluster would store.
 */
export function* tryOut(
  { context }: Transaction,
  kind: Deployment['kind'],
  steps: readonly Step[],
  services: readonly DeployedService[],
): Generator<void, DeployedService[]> {
  const copy = new Transaction(context);
  const admitted = new Map(services.map((service) => [service.spec.Name, service]));
  for (const { name, action } of steps.filter((step) => step.kind === 'service' && step.action !== 'keep')) {
    yield;
    const [live, service] = [copy.view.serviceByName(name), admitted.get(name)];
    try {
      if (service === undefined) {
        if (live !== undefined) copy.add(planRemoval(copy.context, live));
        continue;
      }
      const { spec } = writeService(copy, kind, service);
      admitted.set(name, { ...service, spec });
      // Simulate the leader, which would now free the ports that the service no longer publishes.
      if (live && action === 'update' && !isDeepStrictEqual(live.spec.EndpointSpec, spec.EndpointSpec))
        copy.add([{ op: 'patch', table: 'services', id: live.id, fields: { endpoint: undefined } }]);
    } catch (error) {
      throw isEnxameError(error) ? new EnxameError(error.code, `service ${name}: ${plainly(error)}`) : error;
    }
  }
  return [...admitted.values()];
}

/** Returns the error's message without the "rpc error" prefix that Docker's routes keep for compatibility. */
export function plainly({ message }: Error): string {
  return message.replace(/^rpc error: code = \w+ desc = /, '');
}

/** Sorts the steps so that each comes after its dependencies. Throws on a cycle or an unknown dependency. */
export function inOrder(steps: readonly Step[]): Step[] {
  const byName = new Map(steps.map((step) => [step.name, step]));
  const ordered = new Set<Step>();
  const visit = (step: Step, path: readonly string[]): void => {
    if (ordered.has(step)) return;
    const chain = [...path, step.name];
    if (path.includes(step.name))
      throw invalidArgument(`the services wait for each other: ${chain.join(' -> ')}`);
    for (const { name } of step.after ?? []) {
      const other = byName.get(name);
      if (other === undefined)
        throw invalidArgument(`service ${step.name} waits for ${name}, which is not in the deployment`);
      visit(other, chain);
    }
    ordered.add(step);
  };
  for (const step of steps) visit(step, []);
  return [...ordered];
}
