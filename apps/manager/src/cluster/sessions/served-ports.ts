/**
 * Decides where a service's published ports lead. A port that gets a new target keeps the earlier one until a task is
 * known to serve the change, so that a mistake refuses no connection. Pure.
 */
import {
  serviceLabels,
  splitPorts,
  type ClusterView,
  type Service,
  type ServiceEndpoint,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { heldSpecOf, usesEarlierPorts } from '#libs/orchestrator';

/** `serving` are the tasks that take the connections. */
export function servedPorts(
  view: ClusterView,
  service: Readonly<Service>,
  endpoint: ServiceEndpoint,
  serving: readonly Readonly<Task>[],
): ReturnType<typeof splitPorts> {
  const { spec, previousSpec = spec, revisionId, previousRevisionId } = service;
  // The endpoint lags behind the spec, so just after a rollback it still has the mistake.
  const ports = splitPorts(service, { ...endpoint, ports: retargeted(endpoint.ports, spec) });
  const hasOnlyOldTasks =
    heldSpecOf(service) !== undefined &&
    previousRevisionId !== revisionId &&
    serving.length > 0 &&
    serving.every((task) => task.revisionId === previousRevisionId);
  if (!hasOnlyOldTasks && !usesEarlierPorts(view, service)) return ports;
  // The earlier target must not be opened to the clients of the new one.
  const { allow, bindings } = serviceLabels.ports;
  if ([allow, bindings].some(({ name }) => spec.Labels?.[name] !== previousSpec.Labels?.[name])) return ports;
  return {
    ...ports,
    endpoint: { ...ports.endpoint, ports: retargeted(ports.endpoint.ports, previousSpec) },
    ...(ports.privatePorts && { privatePorts: retargeted(ports.privatePorts, previousSpec) }),
  };
}

function retargeted<T extends ServiceEndpoint['ports'][number]>(ports: readonly T[], spec: ServiceSpec): T[] {
  const targets = new Map(
    spec.EndpointSpec?.Ports?.map(({ PublishedPort, Protocol = 'tcp', TargetPort }) => [
      `${PublishedPort}/${Protocol}`,
      TargetPort,
    ]),
  );
  return ports.map((port) => {
    const TargetPort = targets.get(`${port.PublishedPort}/${port.Protocol}`) ?? port.TargetPort;
    return TargetPort === port.TargetPort ? port : { ...port, TargetPort };
  });
}
