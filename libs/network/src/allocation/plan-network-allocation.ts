/** The allocator's plan: what networks, services and tasks need before a task can be placed. */
import { isTerminal } from '#libs/model';
import type {
  Change,
  ClusterView,
  Network,
  NodeId,
  Service,
  ServiceEndpoint,
  ServiceId,
  Task,
  VirtualIp,
} from '#libs/model';
import { hash32 } from '../hash.js';
import { formatIpv4 } from '../ipv4.js';
import { blocksTaken, poolsOf, virtualIpRanges } from './address-plan.js';
import { isOnEveryNode, networksOfService, networksOfTasks, type Attachments } from './attachments.js';
import { FreeAddresses } from './free-addresses.js';
import { PortRegistry } from './ports.js';
import { planSubnets, type NetworkPlan } from './subnets.js';

/**
 * Returns the network's blocks without those of nodes that have left the cluster and have no tasks that can still run.
 * Undefined if nothing changes.
 */
function blocksKept(view: ClusterView, network: Readonly<Network>): Record<NodeId, string[]> | undefined {
  const entries = Object.entries(network.blocks) as [NodeId, string[]][];
  const kept = entries.filter(
    ([nodeId]) =>
      view.nodes.get(nodeId) !== undefined ||
      view.tasksOfNode(nodeId).some((task) => !isTerminal(task.status.state)),
  );
  return kept.length === entries.length ? undefined : (Object.fromEntries(kept) as Record<NodeId, string[]>);
}

/** Objects that a pass looks at besides waiting tasks and networks without a subnet. */
export interface AllocationScope {
  /** Services whose endpoints may have to change. */
  services: Iterable<Readonly<Service>>;
  /** True if nodes that own address blocks may have left. */
  nodesHaveLeft: boolean;
}

export interface AllocationPlan {
  changes: Change[];
  /** Services whose spec cannot be satisfied now. The resources that they lack may become free at any time. */
  refused: ServiceId[];
}

interface Pass {
  view: ClusterView;
  subnets: NetworkPlan;
  /** By network. */
  free: Map<string, FreeAddresses>;
  ports: PortRegistry;
  networksOf(task: Readonly<Task>): Attachments;
}

/** Returns the subnet that the network will have once this pass is committed. */
function subnetOf({ subnets }: Pass, network: Readonly<Network>): string | undefined {
  return subnets.subnets.get(network.id)?.subnet ?? (network.vni === undefined ? undefined : network.subnet);
}

function lacksSubnet({ subnets }: Pass, network: Readonly<Network>): string {
  return subnets.failures.get(network.id) ?? `network ${network.spec.Name} has no subnet yet`;
}

function allocateVirtualIp(
  pass: Pass,
  service: Readonly<Service>,
  network: Readonly<Network>,
): string | undefined {
  const free = pass.free.get(network.id) ?? new FreeAddresses(pass.view, network.id);
  pass.free.set(network.id, free);
  // Hash the name, so that a service that is created again gets the same address. Programs such as nginx resolve a name
  // only once.
  const hash = hash32(service.spec.Name);
  for (const pool of poolsOf({ ...network, subnet: subnetOf(pass, network) ?? '' })) {
    for (const range of virtualIpRanges(pool, blocksTaken(network.blocks))) {
      const address = free.take(pool, range, hash);
      if (address !== undefined) return formatIpv4(address);
    }
  }
  return undefined;
}

/** Returns the endpoint for the service's spec, keeping its existing addresses and ports, or an error message. */
function endpointFor(pass: Pass, service: Readonly<Service>): ServiceEndpoint | string {
  const attachments = networksOfService(pass.view, service);
  if ('missing' in attachments) return attachments.missing;
  const mode = service.spec.EndpointSpec?.Mode ?? 'vip';
  const isPublished = isOnEveryNode(service.spec);
  const virtualIps: VirtualIp[] = [];
  for (const network of attachments.networks) {
    if (subnetOf(pass, network) === undefined) return lacksSubnet(pass, network);
    // As in Docker, services do not talk to each other over the ingress network. A service that publishes nothing gets
    // no virtual address there, and so no rules in any node's kernel.
    if (network.spec.Ingress && !isPublished) continue;
    const old = service.endpoint?.virtualIps.find((vip) => vip.networkId === network.id);
    // Keep an existing virtual IP after a change to dnsrr, because callers that have looked it up still use it.
    if (mode === 'dnsrr' && old === undefined) continue;
    const address = old?.address ?? allocateVirtualIp(pass, service, network);
    if (address === undefined) {
      return `network ${network.spec.Name} (${subnetOf(pass, network)}) has no address left for a virtual IP`;
    }
    virtualIps.push({ networkId: network.id, address });
  }
  const ports = pass.ports.resolve(service);
  return typeof ports === 'string' ? ports : { mode, virtualIps, ports };
}

function sameEndpoint(a: ServiceEndpoint | undefined, b: ServiceEndpoint): boolean {
  const text = (endpoint: ServiceEndpoint): string =>
    JSON.stringify([
      endpoint.mode,
      endpoint.virtualIps.map((vip) => [vip.networkId, vip.address]),
      endpoint.ports.map((port) => [port.Protocol, port.TargetPort, port.PublishedPort, port.PublishMode]),
    ]);
  return a !== undefined && text(a) === text(b);
}

/**
 * Returns the reason why a task cannot leave the `new` state yet, or undefined if everything that it needs is
 * allocated.
 */
function taskBlocker(
  pass: Pass,
  task: Readonly<Task>,
  refused: ReadonlyMap<ServiceId, string>,
): string | undefined {
  const refusal = refused.get(task.serviceId);
  if (refusal !== undefined) return refusal;
  const attachments = pass.networksOf(task);
  if ('missing' in attachments) return attachments.missing;
  const waiting = attachments.networks.find((network) => subnetOf(pass, network) === undefined);
  return waiting && lacksSubnet(pass, waiting);
}

/** Returns the changes that assign subnets to networks and release blocks. */
function planNetworks(view: ClusterView, subnets: NetworkPlan, nodesHaveLeft: boolean): Change[] {
  const changes: Change[] = [];
  const given = [...subnets.subnets.keys()].sort().flatMap((id) => view.networks.get(id) ?? []);
  for (const network of nodesHaveLeft ? view.networks.all() : given) {
    const blocks = nodesHaveLeft ? blocksKept(view, network) : undefined;
    const fields = subnets.subnets.get(network.id) ?? (blocks && { blocks });
    if (fields === undefined) continue;
    const { id, version } = network;
    changes.push({ op: 'patch', table: 'networks', id, fields: { ...fields }, ifVersion: version });
  }
  return changes;
}

/**
 * Plans one pass of the allocator: assigns subnets and VNIs to new networks, updates the endpoints of new and changed
 * services, and moves `new` tasks to `pending` once they have what they need. All changes can go in one transaction. A
 * service whose request cannot be met keeps its old allocation, and its new tasks carry the reason as their error.
 */
export function planNetworkAllocation(
  view: ClusterView,
  atMs: number,
  scope: AllocationScope = { services: view.services.all(), nodesHaveLeft: true },
): AllocationPlan {
  const subnets = planSubnets(view);
  const changes = planNetworks(view, subnets, scope.nodesHaveLeft);
  const pass: Pass = {
    view,
    subnets,
    free: new Map(),
    ports: new PortRegistry(view),
    networksOf: networksOfTasks(view),
  };
  const refused = new Map<ServiceId, string>();
  for (const service of scope.services) {
    const endpoint = endpointFor(pass, service);
    if (typeof endpoint === 'string') {
      refused.set(service.id, endpoint);
    } else if (!sameEndpoint(service.endpoint, endpoint)) {
      // The version guard fails the patch if the spec has changed meanwhile. The next pass then uses the new spec.
      const { id, version } = service;
      changes.push({ op: 'patch', table: 'services', id, fields: { endpoint }, ifVersion: version });
    }
  }
  for (const task of view.waitingTasks()) {
    if (task.status.state !== 'new' || view.services.get(task.serviceId) === undefined) continue;
    const blocker = taskBlocker(pass, task, refused);
    if (blocker === undefined) {
      const status = { state: 'pending', atMs, message: 'pending task scheduling' } as const;
      changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { status } });
    } else if (task.status.error !== blocker) {
      const status = { ...task.status, atMs, error: blocker };
      changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { status } });
    }
  }
  return { changes, refused: [...refused.keys()] };
}
