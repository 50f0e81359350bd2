/**
 * Decides where a service's published ports lead. When a port gets a new target, each task keeps the target of its own
 * version. If the tasks stay, the port keeps its earlier target until they are known to serve the new one. Pure.
 */
import {
  serviceLabels,
  splitPorts,
  type ClusterView,
  type EndpointItem,
  type Service,
  type ServiceEndpoint,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import { portSpecOf, usesEarlierPorts } from '#libs/orchestrator';

export function servedPorts(
  view: ClusterView,
  service: Readonly<Service>,
  endpoint: ServiceEndpoint,
): ReturnType<typeof splitPorts> {
  const [{ spec }, shared] = [service, sharedSpecOf(view, service)];
  // Take the targets from the spec, because just after a rollback the endpoint still has those of the failed version.
  const ports = splitPorts(service, { ...endpoint, ports: retargeted(endpoint.ports, spec) });
  if (shared === spec) return ports;
  return {
    ...ports,
    endpoint: { ...ports.endpoint, ports: retargeted(ports.endpoint.ports, shared) },
    ...(ports.privatePorts && { privatePorts: retargeted(ports.privatePorts, shared) }),
  };
}

/** The spec whose targets apply to tasks that have none of their own. */
function sharedSpecOf(view: ClusterView, service: Readonly<Service>): ServiceSpec {
  const { spec, previousSpec = spec } = service;
  return usesEarlierPorts(view, service) && hasSameClients(spec, previousSpec) ? previousSpec : spec;
}

/** `EndpointItem.targetPorts` for a task. */
export function ownTargetPorts(
  view: ClusterView,
  service: Readonly<Service>,
  task: Readonly<Task>,
): EndpointItem['targetPorts'] {
  const { spec } = service;
  if (!spec.EndpointSpec?.Ports?.length) return undefined;
  const own = portSpecOf(view, service, task);
  const current = new Map([...targetsOf(spec), ...targetsOf(sharedSpecOf(view, service))]);
  const moved = [...targetsOf(own)].filter(([key, target]) => (current.get(key) ?? target) !== target);
  return moved.length > 0 && hasSameClients(spec, own) ? Object.fromEntries(moved) : undefined;
}

/**
 * True if both specs admit the same clients. Only then is an earlier target kept, so that it is not opened to new
 * clients.
 */
function hasSameClients(a: ServiceSpec, b: ServiceSpec): boolean {
  const { allow, bindings } = serviceLabels.ports;
  return [allow, bindings].every(({ name }) => a.Labels?.[name] === b.Labels?.[name]);
}

export function targetsOf({ EndpointSpec }: ServiceSpec): Map<string, number> {
  return new Map(
    EndpointSpec?.Ports?.flatMap(({ PublishedPort, Protocol = 'tcp', TargetPort }) =>
      PublishedPort && TargetPort ? [[`${PublishedPort}/${Protocol}`, TargetPort] as const] : [],
    ),
  );
}

function retargeted<T extends ServiceEndpoint['ports'][number]>(ports: readonly T[], spec: ServiceSpec): T[] {
  const targets = targetsOf(spec);
  return ports.map((port) => {
    const TargetPort = targets.get(`${port.PublishedPort}/${port.Protocol}`) ?? port.TargetPort;
    return TargetPort === port.TargetPort ? port : { ...port, TargetPort };
  });
}
