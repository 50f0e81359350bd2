/** A port that a deployment has handed to another service must not keep a failed version running. Pure. */
import { publishedPortsOf } from '#libs/compose/changes';
import { stackLabel, type Change, type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { findPortConflict } from '#libs/network';
import { latestRollout, specHistory } from '#libs/orchestrator';
import { planUpdate } from '../../objects/services/service-changes.js';
import { historyOf, type Step } from './deployment-table.js';
import type { Transaction } from './transaction.js';

const warningStart = 'it went back without port';

export const hasLostPorts = ({ warnings = [] }: Step): boolean =>
  warnings.some((each) => each.startsWith(warningStart));

/** For a service that goes back to `spec`: leaves out the ports that it cannot have back, and adds a warning to its step. */
export function withoutTakenPorts(
  view: ClusterView,
  { id }: Partial<Pick<Service, 'id'>>,
  spec: ServiceSpec,
  step: Step,
): { spec: ServiceSpec; step: Step } {
  const ports = spec.EndpointSpec?.Ports ?? [];
  const withPorts = (Ports: typeof ports): ServiceSpec => ({
    ...spec,
    EndpointSpec: { ...spec.EndpointSpec, Ports },
  });
  const taken = ports.filter((port) => findPortConflict(view, { id, spec: withPorts([port]) }) !== undefined);
  if (taken.length === 0) return { spec, step };
  const numbers = taken.map(({ PublishedPort }) => PublishedPort).join(', ');
  const warning = `${warningStart} ${numbers}, which another service has taken. An undo returns the port too`;
  return {
    spec: withPorts(ports.filter((port) => !taken.includes(port))),
    step: { ...step, warnings: [...(step.warnings ?? []), warning] },
  };
}

/** Gives an ended step's service its ports back once their takers have gone back too. Otherwise returns undefined. */
export function returnPorts(transaction: Transaction, step: Step): Step | undefined {
  const { view, context } = transaction;
  const { warnings = [], state, objectId = '' } = step;
  const warning = warnings.find((each) => each.startsWith(warningStart));
  const service = view.services.get(objectId);
  if (warning === undefined || service === undefined || transaction.changes.length > 0) return undefined;
  if (state !== 'rolled-back' && state !== 'cancelled') return undefined;
  const numbers = warning.match(/\d+/g)!.map(Number);
  const { EndpointSpec } =
    specHistory(view, service)
      .toSorted((a, b) => b.number - a.number)
      .find(({ spec }) => numbers.every((number) => publishedPortsOf(spec).includes(number)))?.spec ?? {};
  if (EndpointSpec === undefined) return undefined;
  const { changes, refusals } = planUpdate(
    context,
    service,
    { ...service.spec, EndpointSpec },
    { version: service.version },
  );
  if (refusals.length > 0) return undefined;
  transaction.add(changes);
  return { ...step, warnings: warnings.filter((each) => each !== warning) };
}

/** For a service that is about to be stopped: frees the ports that it took from services which could have them back. */
export function releaseTakenPorts(transaction: Transaction, service: Readonly<Service>): boolean {
  const { view, context } = transaction;
  const { spec, version } = service;
  const served = historyOf(view, spec.Labels?.[stackLabel] ?? '').findLast(
    ({ state }) => state === 'succeeded',
  );
  const taken = (served?.content.services ?? []).flatMap((other) =>
    other.spec.Name !== spec.Name && view.serviceByName(other.spec.Name) ? publishedPortsOf(other.spec) : [],
  );
  const own = spec.EndpointSpec?.Ports ?? [];
  const Ports = own.filter(({ PublishedPort = 0 }) => !taken.includes(PublishedPort));
  if (Ports.length === own.length) return false;
  const without = { ...spec, EndpointSpec: { ...spec.EndpointSpec, Ports } };
  const { changes } = planUpdate(context, service, without, { version });
  transaction.add(changes);
  return changes.length > 0;
}

/** Adds `inheritedPorts` to the step of a service that takes published ports on which another one has served. */
export function withInheritedPorts(view: ClusterView, step: Step, spec: ServiceSpec): Step {
  const hasServed = (holder: Readonly<Service>, published: number): boolean => {
    const port = holder.spec.EndpointSpec?.Ports?.find(({ PublishedPort }) => PublishedPort === published);
    const proof = holder.rollouts?.findLast(({ state }) => state === 'succeeded');
    return holder.spec.Name !== spec.Name && proof?.servedPorts?.[String(port?.TargetPort)] !== undefined;
  };
  const inheritedPorts = (spec.EndpointSpec?.Ports ?? []).flatMap(
    ({ PublishedPort, TargetPort, Protocol = 'tcp' }) =>
      PublishedPort &&
      TargetPort &&
      Protocol === 'tcp' &&
      view.servicesOfPort(`${PublishedPort}/tcp`).some((each) => hasServed(each, PublishedPort))
        ? TargetPort
        : [],
  );
  return inheritedPorts.length > 0 ? { ...step, inheritedPorts } : step;
}

/** Makes the rollout that the step has just begun fail unless its tasks listen on those ports. */
export function expectInheritedPorts(view: ClusterView, { name, inheritedPorts }: Step): Change[] {
  if (inheritedPorts === undefined) return [];
  const service = view.serviceByName(name)!;
  const latest = latestRollout(service);
  const servedPorts = {
    ...Object.fromEntries(inheritedPorts.map((port) => [port, 'one' as const])),
    ...latest.servedPorts,
  };
  const rollouts = service.rollouts!.with(-1, { ...latest, servedPorts });
  return [{ op: 'patch', table: 'services', id: service.id, fields: { rollouts } }];
}
