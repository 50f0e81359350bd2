/**
 * Nodes delete anonymous volumes together with their service. An undo must not lose data, and neither must a deployment
 * that may still fail, so they park such a service instead of removing it: the service has no task, port, route, network
 * or secret, and is left out of the stack's content. A deployment that includes it again finds the data. Pure.
 */
import {
  formerName,
  parkedLabel,
  stackLabel,
  tokenStackLabel,
  wantedReplicas,
  type Change,
  type ClusterView,
  type Service,
  type ServiceSpec,
} from '#libs/model';
import { isHalted, stableVersion } from '#libs/orchestrator';
import { requireInScope, rootAccess } from '../../api/routing/index.js';
import { modeOf } from '../../objects/services/admission/defaults.js';
import {
  planRemoval,
  planRestore,
  type ServiceWrite,
  type WriteContext,
} from '../../objects/services/service-changes.js';
import type { Step } from './deployment-table.js';
import { Transaction } from './transaction.js';

export function isParked(service: Readonly<Service>): boolean {
  const isStopped = wantedReplicas(service) === 0 || isHalted(service);
  return service.spec.Labels?.[parkedLabel] !== undefined && isStopped;
}

/** Removes the services that the steps have parked. Call it in the transaction that records the deployment's success. */
export function removeParked(transaction: Transaction, steps: readonly Step[]): Step[] {
  return steps.map((step) => {
    for (const mode of step.stage === 'services' ? ['replicated', 'global'] : []) {
      const former = transaction.view.serviceByName(formerName(step.name, mode));
      if (former !== undefined && isParked(former)) transaction.add(planRemoval(transaction.context, former));
    }
    const service = step.action === 'remove' ? transaction.view.services.get(step.objectId ?? '') : undefined;
    if (service === undefined || !isParked(service)) return step;
    transaction.add(planRemoval(transaction.context, service));
    return { ...step, text: 'removed' };
  });
}

/** Throws if admission rejects the change. */
export function planParking(context: WriteContext, service: Readonly<Service>): Change[] {
  const { Name, Labels = {}, Mode, TaskTemplate } = service.spec;
  const owners = Object.entries(Labels).filter(([name]) => name === stackLabel || name === tokenStackLabel);
  const { Image, Mounts = [] } = TaskTemplate.ContainerSpec!;
  // Keep the anonymous mounts, which tell later plans what data the service has.
  const anonymous = Mounts.filter(({ Type, Source }) => Type === 'volume' && !Source);
  const spec: ServiceSpec = {
    Name,
    Labels: { ...Object.fromEntries(owners), [parkedLabel]: 'true' },
    TaskTemplate: { ContainerSpec: { Image, ...(anonymous.length > 0 && { Mounts: anonymous }) } },
    Mode: Mode?.Global ? Mode : { Replicated: { Replicas: 0 } },
  };
  // Whoever may remove the service may park it, although a token's policy might not admit this spec.
  requireInScope(context.access, 'service', service.spec);
  const asRoot = { ...context, access: rootAccess() };
  const { changes, refusals } = planRestore(asRoot, service, { spec, action: 'undo' });
  if (refusals.length > 0) throw refusals[0];
  // As in a removal, the tasks are told to stop at once, because the next step may need their data or remove their network.
  const stops = planRemoval(context, service).filter(({ table }) => table === 'tasks');
  return [...changes, ...stops].map((change) => {
    if (change.table !== 'services' || change.op !== 'patch') return change;
    const fields = change.fields as Partial<Service>;
    return {
      ...change,
      fields: {
        ...fields,
        // Release the ports now, as a removal would, because the next step may need one.
        ...(service.endpoint && { endpoint: { ...service.endpoint, ports: [] } }),
        ...(Mode?.Global && { haltedRevisionId: fields.revisionId }),
      },
    } as Change;
  });
}

/** The service of this name and mode that was parked aside, if there is one. */
export function formerService(view: ClusterView, spec: ServiceSpec): Readonly<Service> | undefined {
  const former = view.serviceByName(formerName(spec.Name, modeOf(spec)));
  return former !== undefined && isParked(former) ? former : undefined;
}

/** True if an undo parks this service aside, to bring back the one that a failed change of mode has parked. */
export const swapsWithFormer = (view: ClusterView, live: Readonly<Service>, wanted: ServiceSpec): boolean =>
  formerService(view, wanted) !== undefined && stableVersion(live) !== undefined;

/** Parks a service under another name, because its successor in another mode needs this one, and its addresses. */
export function planParkingAside(context: WriteContext, service: Readonly<Service>): Change[] {
  const Name = formerName(service.spec.Name, modeOf(service.spec));
  return planParking(context, service).map((change) => {
    const spec =
      change.table === 'services' && change.op === 'patch' && (change.fields as Partial<Service>).spec;
    return spec
      ? ({ ...change, fields: { ...change.fields, spec: { ...spec, Name }, endpoint: undefined } } as Change)
      : change;
  });
}

/**
 * If a service of this name and mode was parked aside, plans `write` on it as if it had its name again. The name must be
 * free.
 */
export function onFormerService(
  context: WriteContext,
  spec: ServiceSpec,
  write: (context: WriteContext, former: Readonly<Service>) => ServiceWrite,
): (ServiceWrite & { id: Service['id'] }) | undefined {
  const former = formerService(context.view, spec);
  if (former === undefined) return undefined;
  const { id, version } = former;
  const renamed = new Transaction(context);
  renamed.add([
    { op: 'patch', table: 'services', id, fields: { spec: { ...former.spec, Name: spec.Name } } },
  ]);
  const planned = write(renamed.context, renamed.view.services.get(id)!);
  // The write's own spec carries the name, so the store sees only that change.
  const changes = planned.changes.map((change) =>
    change.table === 'services' && 'ifVersion' in change ? { ...change, ifVersion: version } : change,
  );
  return { ...planned, changes, id };
}
