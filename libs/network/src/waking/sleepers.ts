/** The services of a network program that may scale to zero, and which connections count as using them. Pure. */
import { probePort } from '#libs/balancer';
import type { ServiceId, TaskNetwork } from '#libs/model';
import type { NetworkProgram } from '../contract.js';
import { contains, parseIpv4, parsePrefix, type Prefix } from '../ipv4.js';
import type { Connection } from '../kernel/connections.js';
import { partsOf, withTwin } from '../subnet-parts.js';

export class Sleepers {
  /** Services without an endpoint. */
  readonly asleep = new Set<ServiceId>();
  readonly byVirtualAddress = new Map<string, ServiceId>();
  /** The addresses of their tasks on this node. */
  readonly localAddresses: string[] = [];
  /** The shortest idle time of the services that have a task on this node. */
  readonly idleMs: number = Infinity;
  readonly #byTaskAddress = new Map<string, ServiceId>();
  readonly #subnets: Prefix[] = [];
  readonly #nodeAddresses = new Set<string>();

  constructor(program?: NetworkProgram) {
    if (program === undefined || !hasSleepers(program)) return;
    const networks = new Map(program.networks.map((network) => [network.id, network]));
    const both = ({ networkId, address }: TaskNetwork): string[] =>
      withTwin(networks.get(networkId), address);
    for (const { id, sleepsAfterMs, endpoint, endpoints } of program.balance) {
      if (sleepsAfterMs === undefined) continue;
      if (endpoints.length === 0) this.asleep.add(id);
      for (const address of endpoint.virtualIps.flatMap(both)) this.byVirtualAddress.set(address, id);
      for (const task of endpoints) {
        const addresses = task.networks.flatMap(both);
        for (const address of addresses) this.#byTaskAddress.set(address, id);
        if (task.nodeId !== program.self) continue;
        this.localAddresses.push(...addresses);
        this.idleMs = Math.min(this.idleMs, sleepsAfterMs);
      }
    }
    this.#subnets = program.networks.flatMap(partsOf).flatMap(({ subnet }) => parsePrefix(subnet) ?? []);
    for (const { address } of program.peers) this.#nodeAddresses.add(address);
  }

  /**
   * Returns the service that another container uses through this connection. Ignores connections from gateways, the
   * autoscaler and the service's own replicas, because they must not keep it awake.
   */
  usedBy({ client, server }: Connection): ServiceId | undefined {
    const id = this.#byTaskAddress.get(server.address);
    if (
      server.port === probePort ||
      id === this.#byTaskAddress.get(client.address) ||
      this.#nodeAddresses.has(client.address)
    )
      return undefined;
    // Count only clients that are containers. Every IPv6 client is one.
    const value = parseIpv4(client.address);
    return value === undefined || this.#subnets.some((subnet) => contains(subnet, value)) ? id : undefined;
  }
}

export function hasSleepers({ balance }: NetworkProgram): boolean {
  return balance.some(({ sleepsAfterMs }) => sleepsAfterMs !== undefined);
}
