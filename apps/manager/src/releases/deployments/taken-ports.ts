/** A port that a deployment has handed to another service must not keep a failed version running. Pure. */
import type { ClusterView, Service, ServiceSpec } from '#libs/model';
import { findPortConflict } from '#libs/network';
import type { Step } from './deployment-table.js';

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
