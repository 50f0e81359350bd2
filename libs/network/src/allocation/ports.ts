/** Tracks which service owns each published port, and assigns numbers to ports that the user left unspecified. */
import { dynamicPortRange, memoized } from '#libs/model';
import type { ClusterView, PortConfig, Service, ServiceEndpoint, ServiceSpec } from '#libs/model';

export type ResolvedPort = ServiceEndpoint['ports'][number];
type PortKey = string;

function keyOf(port: { Protocol?: string; PublishedPort?: number }): PortKey {
  return `${port.PublishedPort ?? 0}/${port.Protocol ?? 'tcp'}`;
}

function publishMode(port: PortConfig): 'ingress' | 'host' {
  return port.PublishMode ?? 'ingress';
}

/**
 * Returns the ports that other services must avoid: those allocated to the service, and those that its spec requests by
 * number.
 */
function claimedPorts(service: Readonly<Service>): PortConfig[] {
  const asked = (service.spec.EndpointSpec?.Ports ?? []).filter((port) => port.PublishedPort);
  return [...asked, ...(service.endpoint?.ports ?? [])];
}

/**
 * Returns an error message if the spec's ports conflict, or undefined if they are free. An ingress port is taken on
 * every node, so it excludes every other use. Two services may share a host port, because the scheduler keeps them on
 * different nodes.
 */
export function findPortConflict(
  view: ClusterView,
  service: { id?: string; spec: ServiceSpec },
): string | undefined {
  const ingress = new Set<PortKey>();
  const host = new Set<PortKey>();
  for (const port of service.spec.EndpointSpec?.Ports ?? []) {
    if (!port.PublishedPort) continue;
    const key = keyOf(port);
    if (ingress.has(key) || host.has(key)) {
      return `EndpointSpec: duplicate published ports provided: '${key}'`;
    }
    (publishMode(port) === 'ingress' ? ingress : host).add(key);
  }
  if (ingress.size + host.size === 0) return undefined;
  const others = new Map(
    [...ingress, ...host].flatMap((port) => view.servicesOfPort(port)).map((other) => [other.id, other]),
  );
  for (const other of [...others.values()].sort((a, b) => (a.id < b.id ? -1 : 1))) {
    if (other.id === service.id) continue;
    for (const port of claimedPorts(other)) {
      const key = keyOf(port);
      const byHost = publishMode(port) === 'host';
      if (byHost ? !ingress.has(key) : !ingress.has(key) && !host.has(key)) continue;
      const how = byHost ? 'a host-published port' : 'an ingress port';
      return `port '${port.PublishedPort}' is already in use by service '${other.spec.Name}' (${other.id}) as ${how}`;
    }
  }
  return undefined;
}

/** Memoized, because it is consulted for every port and a service may have thousands. */
const modesOf = memoized((ports: readonly ResolvedPort[]) => {
  const modes = new Map<PortKey, ResolvedPort['PublishMode'][]>();
  for (const port of ports) modes.set(keyOf(port), [...(modes.get(keyOf(port)) ?? []), port.PublishMode]);
  return modes;
});

/** The cluster's ports during an allocation pass: those in the view, plus those allocated in the pass. */
export class PortRegistry {
  readonly #view: ClusterView;
  /** Ports of services resolved in this pass, which replace those in the view. */
  readonly #resolved = new Map<string, readonly ResolvedPort[]>();
  readonly #resolvedByPort = new Map<PortKey, Set<string>>();
  #nextDynamic: number = dynamicPortRange.first;

  constructor(view: ClusterView) {
    this.#view = view;
  }

  #claim(serviceId: string, ports: readonly ResolvedPort[]): void {
    this.#resolved.set(serviceId, ports);
    for (const port of ports) {
      const key = keyOf(port);
      this.#resolvedByPort.set(key, (this.#resolvedByPort.get(key) ?? new Set()).add(serviceId));
    }
  }

  /** Yields each service that holds the port, with its publish mode. */
  *#holdersOf(key: PortKey): Generator<{ id: string; mode: ResolvedPort['PublishMode'] }> {
    const portsOf = new Map<string, readonly ResolvedPort[]>();
    for (const { id, endpoint } of this.#view.servicesOfPort(key)) portsOf.set(id, endpoint?.ports ?? []);
    for (const id of this.#resolvedByPort.get(key) ?? []) portsOf.set(id, []);
    for (const [id, inView] of portsOf) {
      for (const mode of modesOf(this.#resolved.get(id) ?? inView).get(key) ?? []) yield { id, mode };
    }
  }

  #taken(serviceId: string, port: ResolvedPort): boolean {
    for (const { id, mode } of this.#holdersOf(keyOf(port))) {
      if (id !== serviceId && (mode === 'ingress' || port.PublishMode === 'ingress')) return true;
    }
    return false;
  }

  #dynamicPort(protocol: ResolvedPort['Protocol'], used: ReadonlySet<PortKey>): number | undefined {
    const span = dynamicPortRange.last - dynamicPortRange.first + 1;
    for (let tried = 0; tried < span; tried++) {
      const candidate = this.#nextDynamic;
      this.#nextDynamic = candidate === dynamicPortRange.last ? dynamicPortRange.first : candidate + 1;
      const key = keyOf({ Protocol: protocol, PublishedPort: candidate });
      if (!used.has(key) && this.#holdersOf(key).next().done) return candidate;
    }
    return undefined;
  }

  /**
   * Assigns a number to each of the spec's ports and claims them for the service. On a conflict, returns an error
   * message, and the service keeps its old ports. A dynamic port stays with the same target for the service's lifetime.
   */
  resolve(service: Readonly<Service>): ResolvedPort[] | string {
    const before = service.endpoint?.ports ?? [];
    const asked = (service.spec.EndpointSpec?.Ports ?? []).map((port): ResolvedPort => {
      return {
        Protocol: port.Protocol ?? 'tcp',
        TargetPort: port.TargetPort ?? 0,
        PublishedPort: port.PublishedPort ?? 0,
        PublishMode: publishMode(port),
      };
    });
    const fixed = new Set(asked.filter((port) => port.PublishedPort !== 0).map(keyOf));
    const kept = new Set<PortKey>();
    for (const port of asked) {
      if (port.PublishedPort !== 0) {
        if (this.#taken(service.id, port)) {
          return `port '${port.PublishedPort}' is already in use by another service`;
        }
        continue;
      }
      const old = before.find(
        (entry) =>
          entry.Protocol === port.Protocol &&
          entry.TargetPort === port.TargetPort &&
          entry.PublishMode === port.PublishMode &&
          entry.PublishedPort >= dynamicPortRange.first &&
          entry.PublishedPort <= dynamicPortRange.last &&
          !kept.has(keyOf(entry)) &&
          !fixed.has(keyOf(entry)),
      );
      const number = old?.PublishedPort ?? this.#dynamicPort(port.Protocol, new Set([...fixed, ...kept]));
      if (number === undefined) {
        return `no ${port.Protocol} port is left between ${dynamicPortRange.first} and ${dynamicPortRange.last}`;
      }
      port.PublishedPort = number;
      kept.add(keyOf(port));
    }
    this.#claim(service.id, asked);
    return asked;
  }
}
