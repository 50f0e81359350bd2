/**
 * The DNS service for a node's containers. Queries arrive at the node's own address, or through the containers' shims.
 */
import { dnsServerPort } from '#libs/balancer';
import { describeError } from '#libs/model';
import type { NamedTask, NodeNetworkOptions } from '../contract.js';
import { DeclaredNames } from './declared-names.js';
import { DnsServer } from './dns-server.js';
import { HostResolvers } from './host-resolvers.js';
import { Responder, type ResponderOptions } from './responder.js';
import { ShimQueries } from './shim-queries.js';
import type { Zone } from './zone.js';
import { keepNewest } from '../keep-newest.js';

/** The limit on containers that are remembered before the cluster lists them. The oldest are evicted first. */
const rememberedAddressesMax = 10_000;

export class NameService {
  /** Returns the node's current upstream name servers. */
  readonly upstreams: () => readonly string[];
  readonly #responder: Responder;
  readonly #server: DnsServer;
  readonly #shimQuestions: ShimQueries | undefined;
  readonly #networksByAddress = new Map<string, readonly string[]>();
  readonly #serviceByContainer = new Map<string, NamedTask>();
  readonly declared = new DeclaredNames();
  readonly #gateway: string;
  readonly #warn: NodeNetworkOptions['warn'];
  readonly #nodeAddresses: string[];

  constructor(options: NodeNetworkOptions, wake: ResponderOptions['wake']) {
    const { address, dnsUpstreams, faults, linkLocalGateway, resolverSocket } = options;
    this.#gateway = linkLocalGateway;
    this.#warn = options.warn;
    this.#nodeAddresses = [linkLocalGateway, address, '127.0.0.1'];
    const resolvers = new HostResolvers();
    this.upstreams = () => dnsUpstreams ?? resolvers.current();
    this.#responder = new Responder({
      upstreams: this.upstreams,
      networksOf: (asker) => this.#networksByAddress.get(asker),
      serviceOf: (containerId) => this.#serviceByContainer.get(containerId)?.serviceId,
      stackOf: (containerId) => this.#serviceByContainer.get(containerId)?.stack,
      declared: this.declared,
      wake,
      nodeAddresses: this.#nodeAddresses,
    });
    this.#server = new DnsServer({ address: linkLocalGateway, port: dnsServerPort, faults }, this.#responder);
    if (resolverSocket !== undefined)
      this.#shimQuestions = new ShimQueries(resolverSocket, this.#responder, faults);
  }

  async start(): Promise<void> {
    // Only warn if the server cannot start. New containers send queries through their shims.
    await this.#server.start().catch((error: unknown) => this.#warn?.(describeError(error)));
    await this.#shimQuestions?.start();
  }

  async close(): Promise<void> {
    await this.#server.close();
    await this.#shimQuestions?.close();
    this.#responder.close();
  }

  /** Called when the node's addresses change. */
  useAddresses(addresses: readonly string[]): void {
    const own = [this.#gateway, '127.0.0.1', ...new Set(addresses)];
    this.#nodeAddresses.splice(0, this.#nodeAddresses.length, ...own);
  }

  setZone(makeZone: () => Zone): void {
    this.#responder.setZone(makeZone);
  }

  /** Records a starting container's networks, because it may send queries before the cluster lists its address. */
  remember(address: string, networkIds: readonly string[]): void {
    keepNewest(this.#networksByAddress, address, networkIds, rememberedAddressesMax);
  }

  rememberService(containerId: string, task: NamedTask): void {
    keepNewest(this.#serviceByContainer, containerId, task, rememberedAddressesMax);
    if (task.stack !== undefined) this.declared.join(containerId, task.stack, task.isNew, task.revisionId);
  }
}
