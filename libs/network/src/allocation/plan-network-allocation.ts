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

/** Blocks of nodes that have left the cluster come back once none of their tasks can run any more. */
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
  /** Nodes may have left that had blocks of addresses. */
  nodesHaveLeft: boolean;
}

export interface AllocationPlan {
  changes: Change[];
  /** Services that cannot have what their spec asks for now: what they lack may become free at any time. */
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

/** The network's subnet once the pass has been written. */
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
  const hash = hash32(service.id);
  for (const pool of poolsOf({ ...network, subnet: subnetOf(pass, network) ?? '' })) {
    for (const range of virtualIpRanges(pool, blocksTaken(network.blocks))) {
      const address = free.take(pool, range, hash);
      if (address !== undefined) return formatIpv4(address);
    }
  }
  return undefined;
}

/** The endpoint the spec asks for, keeping every address and number the service has; or why it cannot be had. */
function endpointFor(pass: Pass, service: Readonly<Service>): ServiceEndpoint | string {
  const attachments = networksOfService(pass.view, service);
  if ('missing' in attachments) return attachments.missing;
  const mode = service.spec.EndpointSpec?.Mode ?? 'vip';
  const isPublished = isOnEveryNode(service.spec);
  const virtualIps: VirtualIp[] = [];
  for (const network of attachments.networks) {
    if (subnetOf(pass, network) === undefined) return lacksSubnet(pass, network);
    // As in Docker, the ingress network is no meeting place: a service that publishes nothing is not balanced there,
    // and no node's kernel hears of it.
    if (mode === 'dnsrr' || (network.spec.Ingress && !isPublished)) continue;
    const old = service.endpoint?.virtualIps.find((vip) => vip.networkId === network.id);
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

/** Words for a task that cannot leave `new` yet, or undefined when everything it needs is allocated. */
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

/** The subnets that networks get, and the blocks that come back. */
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
 * One pass of the allocator: subnets and identifiers for new networks, endpoints of services that lack one or whose
 * spec moved, and `new` tasks to `pending` as soon as what they need is there. All of it can go in one transaction.
 * A service whose request cannot be met keeps its old allocation, and its new tasks say why in their error.
 *
 * `nowMs` stamps the statuses; without it a task keeps the time it was made at, so that the plan stays pure.
 */
export function planNetworkAllocation(
  view: ClusterView,
  nowMs?: number,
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
      // The guard keeps an endpoint from landing on a spec that moved on meanwhile; the next pass sees both.
      const { id, version } = service;
      changes.push({ op: 'patch', table: 'services', id, fields: { endpoint }, ifVersion: version });
    }
  }
  for (const task of view.waitingTasks()) {
    if (task.status.state !== 'new' || view.services.get(task.serviceId) === undefined) continue;
    const blocker = taskBlocker(pass, task, refused);
    const atMs = nowMs ?? task.status.atMs;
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
