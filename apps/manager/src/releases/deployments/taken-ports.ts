/** Handles ports that pass between services, so that a taken port never prevents a failed version's rollback. Pure. */
import { type ClusterView, type Service, type ServiceSpec } from '#libs/model';
import { findPortConflict } from '#libs/network';
import { type Step } from './deployment-table.js';
import { withWarnings } from './step-outcome.js';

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
  const warning = `it went back without port ${numbers}, which another service has taken. An undo returns the port too`;
  return {
    spec: withPorts(ports.filter((port) => !taken.includes(port))),
    step: withWarnings(step, warning),
  };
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
