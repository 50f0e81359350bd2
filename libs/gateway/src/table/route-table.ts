/** The routes of all services. A change of one service costs work only for the services that it affects. */
import { extended, type ServiceId } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type { Route } from '../contract.js';
import { unknownSetup } from '../labels/traefik-setup.js';
import type { Others } from './definitions.js';
import { offersOf, resolveService, type ServiceRoutes } from './resolve.js';
import {
  claimedAtMs,
  claimsOf,
  factsOf,
  type Reading,
  type RoutedService,
  type ServiceFacts,
} from './service-facts.js';

class Groups {
  readonly #members = new Map<string, Set<ServiceId>>();

  of(key: string): ServiceId[] {
    return [...(this.#members.get(key) ?? [])];
  }

  has(key: string): boolean {
    return this.#members.has(key);
  }

  add(key: string, id: ServiceId): void {
    this.#members.set(key, (this.#members.get(key) ?? new Set()).add(id));
  }

  delete(key: string, id: ServiceId): void {
    const members = this.#members.get(key);
    if (members?.delete(id) && members.size === 0) this.#members.delete(key);
  }
}

/** The services that a gateway connects to for these routes. */
function reachedBy(routes: readonly Route[]): ServiceId[] {
  return routes.flatMap(({ target, middlewares }) =>
    [target, ...middlewares].flatMap((each) => (each && 'serviceId' in each && each.serviceId) || []),
  );
}

type SecretText = Others['secretText'];
const secretsKey = 'secrets';

export class RouteTable {
  readonly reading: Reading;
  readonly #services = new Map<ServiceId, { source: RoutedService; facts: ServiceFacts }>();
  readonly #offers = new Groups();
  readonly #claimants = new Groups();
  readonly #holders = new Map<string, ServiceId>();
  /** For each offer or claim, the services that looked it up. */
  readonly #readers = new Groups();
  /** For each service, the services whose routes lead to it. */
  readonly #reached = new Groups();
  readonly #resolved = new Map<ServiceId, ServiceRoutes & { keys: string[] }>();
  readonly #stale = new Set<ServiceId>();
  #servedCount = 0;

  constructor(reading: Reading) {
    this.reading = reading;
  }

  /** Whether any route is served. */
  get hasRoutes(): boolean {
    return this.#servedCount > 0;
  }

  /** The services that declare routes, whether these are served or not. */
  all(): Iterable<Readonly<ServiceRoutes>> {
    return this.#resolved.values();
  }

  get(id: string): Readonly<ServiceRoutes> | undefined {
    return this.#resolved.get(id as ServiceId);
  }

  factsOf(id: string): Readonly<ServiceFacts> | undefined {
    return this.#services.get(id as ServiceId)?.facts;
  }

  get serviceCount(): number {
    return this.#services.size;
  }

  serviceIds(): ServiceId[] {
    return [...this.#services.keys()];
  }

  /** Whether gateways need the service's endpoints. */
  isReached(id: string): boolean {
    return this.#reached.has(id);
  }

  /** The services that define a Traefik middleware or service, and those that use it without defining it. */
  referencesTo(noun: 'middleware' | 'service', name: string): Record<'definers' | 'users', ServiceFacts[]> {
    const factsIn = (groups: Groups) => groups.of(`${noun} ${name}`).map((id) => this.#facts(id));
    return { definers: factsIn(this.#offers), users: factsIn(this.#readers) };
  }

  /** `service` is undefined for a removed one. The table shows the change after `settle`. */
  set(id: ServiceId, service: RoutedService | undefined): void {
    const known = this.#services.get(id);
    if (known && service && isSameSource(known.source, service)) return;
    const facts = service && factsOf(service, this.reading);
    if (known && service && isDeepStrictEqual(known.facts, facts)) {
      known.source = service;
      return;
    }
    if (service && facts) this.#services.set(id, { source: service, facts });
    else this.#services.delete(id);
    this.#stale.add(id);
    if (known) this.#withdraw(known.facts);
    if (facts) this.#enter(facts);
  }

  /** Makes the next `settle` read the secrets of all routes again. */
  secretsChanged(): void {
    this.#touch(secretsKey);
  }

  /** Returns the services whose routes may have changed, or for which `isReached` may have. */
  settle(secretText: SecretText = () => undefined): Set<ServiceId> {
    const changed = new Set<ServiceId>();
    for (const id of this.#stale) {
      const before = this.#resolved.get(id);
      for (const key of before?.keys ?? []) this.#readers.delete(key, id);
      for (const target of reachedBy(before?.routes ?? [])) this.#reached.delete(target, id);
      const after = this.#resolve(id, secretText);
      for (const key of after?.keys ?? []) this.#readers.add(key, id);
      for (const target of reachedBy(after?.routes ?? [])) this.#reached.add(target, id);
      if (after) this.#resolved.set(id, after);
      else this.#resolved.delete(id);
      this.#servedCount += (after?.routes.length ?? 0) - (before?.routes.length ?? 0);
      for (const { routes } of [before ?? [], after ?? []].flat())
        for (const each of [id, ...reachedBy(routes)]) changed.add(each);
    }
    this.#stale.clear();
    return changed;
  }

  #resolve(id: ServiceId, secretText: SecretText): (ServiceRoutes & { keys: string[] }) | undefined {
    const service = this.factsOf(id);
    if (service === undefined || service.routes.length === 0) return undefined;
    const keys: string[] = [];
    const resolved = resolveService(service, {
      traefik: this.reading.traefik ?? unknownSetup,
      secretText: (name, secretId) => {
        keys.push(secretsKey);
        return secretText(name, secretId);
      },
      holderOf: (claim) => {
        keys.push(claim);
        return this.#facts(this.#holders.get(claim) ?? id);
      },
      offering: (key) => {
        keys.push(key);
        const all = this.#offers.of(key).map((each) => this.#facts(each));
        return all.sort((a, b) => a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1));
      },
    });
    return extended(resolved, { keys });
  }

  #enter(facts: ServiceFacts): void {
    for (const key of offersOf(facts)) {
      this.#offers.add(key, facts.id);
      this.#touch(key);
    }
    for (const claim of claimsOf(facts)) {
      this.#claimants.add(claim, facts.id);
      this.#award(claim, [facts.id, this.#holders.get(claim) ?? facts.id]);
    }
  }

  #withdraw(facts: ServiceFacts): void {
    for (const key of offersOf(facts)) {
      this.#offers.delete(key, facts.id);
      this.#touch(key);
    }
    for (const claim of claimsOf(facts)) {
      this.#claimants.delete(claim, facts.id);
      if (this.#holders.get(claim) === facts.id) this.#award(claim, this.#claimants.of(claim));
    }
  }

  /** Gives the claim to the candidate that made it first. */
  #award(claim: string, candidates: readonly ServiceId[]): void {
    const sinceMs = (id: ServiceId): number => claimedAtMs(this.#facts(id), claim);
    const [first] = [...new Set(candidates)].sort((a, b) => sinceMs(a) - sinceMs(b) || (a < b ? -1 : 1));
    if (first === this.#holders.get(claim)) return;
    if (first === undefined) this.#holders.delete(claim);
    else this.#holders.set(claim, first);
    this.#touch(claim);
  }

  #touch(key: string): void {
    for (const id of this.#readers.of(key)) this.#stale.add(id);
  }

  #facts(id: ServiceId): ServiceFacts {
    return this.factsOf(id) as ServiceFacts;
  }
}

function isSameSource(a: RoutedService, b: RoutedService): boolean {
  return a.spec === b.spec && a.routeClaims === b.routeClaims && !a.traffic === !b.traffic;
}
