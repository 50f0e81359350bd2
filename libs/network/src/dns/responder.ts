/** Answers DNS queries from any transport, from the zone or through upstream servers. */
import type { ServiceId } from '#libs/model';
import dnsPacket from 'dns-packet';
import type { DecodedPacket, Packet } from 'dns-packet';
import { setTimeout as sleep } from 'node:timers/promises';
import { answerFromZone, datagramLimitBytes, encodeResponse, respond } from './answer.js';
import type { DeclaredNames } from './declared-names.js';
import { Forwarder, type Ask } from './forwarder.js';
import { messageBytesMax } from './message.js';
import { Zone } from './zone.js';

/** Below the 5 s after which resolvers give up. */
const formingWaitMsMax = 4_500;
const formingPollMs = 50;

export interface ResponderOptions {
  /** The node's name servers, as they are now. */
  upstreams(): readonly string[];
  /** The timeout for each upstream server. Tests use less than the default. */
  upstreamTimeoutMs?: number;
  /** Networks of a container of this node, known before the cluster lists it as an endpoint. */
  networksOf(address: string): readonly string[] | undefined;
  /** The service of a task's container on this node. */
  serviceOf?(containerId: string): ServiceId | undefined;
  /** The stack of a task's container on this node, known before the cluster lists it as an endpoint. */
  stackOf?(containerId: string): string | undefined;
  declared?: Pick<DeclaredNames, 'has' | 'isForming' | 'noteBorrowed'>;
  /** The node's own addresses, from which names on all networks can be resolved. */
  nodeAddresses: readonly string[];
  /** Waits a short time for a service that may be asleep. Resolves to whether it has an endpoint. */
  wake?(id: ServiceId): Promise<boolean>;
}

export interface Asker {
  address: string;
  /** The container's ID, if the query came through a shim. */
  container?: string;
  /** Name servers of the container, instead of the node's. */
  servers?: readonly string[];
  /** Asks `servers` from the container's own network. */
  ask?: Ask;
}

export type Transport = 'udp' | 'tcp';

export class Responder {
  readonly #options: ResponderOptions;
  #zone: Zone | undefined;
  #makeZone: () => Zone = () => new Zone();
  readonly #forwarder: Forwarder;
  #rotation = 0;

  constructor(options: ResponderOptions) {
    this.#options = options;
    this.#forwarder = new Forwarder(options.upstreamTimeoutMs);
  }

  /** Names change far more often than they are queried, so the zone is built lazily, at the next query. */
  setZone(makeZone: () => Zone): void {
    this.#makeZone = makeZone;
    this.#zone = undefined;
  }

  close(): void {
    this.#forwarder.close();
  }

  /** Returns undefined if the message is not a query. Never rejects, because a failure affects only this query. */
  async reply(message: Buffer, asker: Asker, transport: Transport): Promise<Buffer | undefined> {
    let query: DecodedPacket;
    try {
      query = dnsPacket.decode(message);
    } catch {
      // Do not answer what is not a DNS message. A reply would only help someone who forges the source address.
      return undefined;
    }
    if (query.type !== 'query') return undefined;
    try {
      return await this.#answer(message, query, asker, transport);
    } catch {
      return encode(query, respond(query, 'serverFailure'), transport);
    }
  }

  async #answer(message: Buffer, query: DecodedPacket, asker: Asker, transport: Transport): Promise<Buffer> {
    let zone = this.#currentZone();
    const who =
      asker.container !== undefined && zone.knows(asker.container) ? asker.container : asker.address;
    const scope = this.#scopeOf(zone, who);
    const stack = this.#options.stackOf?.(asker.container ?? '') ?? zone.stackOf(asker.address);
    const [question] = query.questions ?? [];
    const { name, networkIds } = zone.meant(question?.name.replace(/\.$/, '') ?? '', who, scope);
    const asksAddress = question?.type === 'A' || question?.type === 'AAAA';
    if (asksAddress && asker.container !== undefined && stack !== undefined) {
      const code = await this.#guardOwnName(name, { container: asker.container, networkIds, stack });
      if (code !== undefined) return encode(query, respond(query, code), transport);
      zone = this.#currentZone();
    }
    const named = asksAddress ? zone.sleepersNamed(name, networkIds, stack) : [];
    // A starting task may look up its own service to find its peers, and must not wait for that service to wake.
    const own = this.#options.serviceOf?.(asker.container ?? '');
    const sleepers = named.filter((id) => id !== own);
    if (sleepers.length > 0) {
      await Promise.all(sleepers.map((id) => this.#options.wake?.(id)));
      zone = this.#currentZone();
      // If the service still has no address, answer SERVFAIL. Resolvers retry that, but take an empty answer as final.
      if (zone.lookup(name, networkIds, stack)?.length === 0)
        return encode(query, respond(query, 'serverFailure'), transport);
    }
    const response = answerFromZone(zone, query, scope, (all) => this.#rotate(all), { asker: who, stack });
    if (response !== 'forward') return encode(query, response, transport);
    const isOwn = asker.servers !== undefined && asker.servers.length > 0;
    const upstreams = isOwn ? (asker.servers ?? []) : this.#options.upstreams();
    const relayed = await this.#forwarder.forward(message, {
      upstreams,
      transport,
      asker: asker.container ?? asker.address,
      ask: isOwn ? asker.ask : undefined,
      isIsolated: zone.isIsolated(asker.container ?? asker.address),
    });
    return relayed ?? encode(query, respond(query, failureFor(query, upstreams)), transport);
  }

  /**
   * Keeps a name of the asker's stack from leading outside it. Returns the code of an answer without addresses if the
   * stack's own service is missing or out of reach.
   */
  async #guardOwnName(
    name: string,
    { container, networkIds, stack }: { container: string; networkIds: readonly string[]; stack: string },
  ): Promise<'noError' | 'serverFailure' | undefined> {
    const { declared } = this.#options;
    const own = name.toLowerCase().replace(/^tasks\./, '');
    const mayBecomeOwn = (): boolean =>
      declared?.isForming(container) === true && this.#currentZone().isForeignAlias(name, networkIds, stack);
    for (const untilMs = performance.now() + formingWaitMsMax; mayBecomeOwn(); await sleep(formingPollMs))
      if (performance.now() > untilMs) return 'serverFailure';
    if (!this.#currentZone().isForeign(name, networkIds, stack)) return undefined;
    if (declared?.has(container, own)) return 'noError';
    declared?.noteBorrowed(container, own);
    return undefined;
  }

  #currentZone(): Zone {
    this.#zone ??= this.#makeZone();
    return this.#zone;
  }

  #scopeOf(zone: Zone, client: string): readonly string[] {
    if (this.#options.nodeAddresses.includes(client)) return zone.allNetworks();
    return this.#options.networksOf(client) ?? zone.networksOf(client);
  }

  /** Rotates the addresses from answer to answer, since many clients take the first one only. */
  #rotate(addresses: string[]): string[] {
    if (addresses.length < 2) return addresses;
    const start = this.#rotation++ % addresses.length;
    return [...addresses.slice(start), ...addresses.slice(0, start)];
  }
}

/**
 * Returns the error for a query that no upstream server answered. It is SERVFAIL, because the name might exist. The
 * exception is a single-label name when there are no upstream servers, which gets NXDOMAIN.
 */
function failureFor(query: DecodedPacket, upstreams: readonly string[]): 'nameError' | 'serverFailure' {
  const name = query.questions?.[0]?.name.replace(/\.$/, '') ?? '';
  return name.includes('.') || upstreams.length > 0 ? 'serverFailure' : 'nameError';
}

function encode(query: DecodedPacket, response: Packet, transport: Transport): Buffer {
  return encodeResponse(response, transport === 'tcp' ? messageBytesMax : datagramLimitBytes(query));
}
