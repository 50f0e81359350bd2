/** A port that a deployment has handed to another service must not keep a failed version running. Pure. */
import { publishedPortsOf } from '#libs/compose/changes';
import type { ClusterView, Service, ServiceSpec } from '#libs/model';
import { findPortConflict } from '#libs/network';
import { specHistory } from '#libs/orchestrator';
import { planUpdate } from '../../objects/services/service-changes.js';
import type { Step } from './deployment-table.js';
import type { Transaction } from './transaction.js';

const warningStart = 'it went back without port';

export const hasLostPorts = ({ warnings = [] }: Step): boolean =>
  warnings.some((each) => each.startsWith(warningStart));

/** For a service that goes back to `spec`: leaves out the ports that it cannot have back, and adds a warning to its step. */
export function withoutTakenPorts(
  view: ClusterView,
  { id }: Readonly<Service>,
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
