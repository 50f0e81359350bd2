/** The cluster's DNS names, by network. A container can resolve only the names on its own networks. Pure. */
import {
  endpointsInUse,
  taskNameOf,
  type AttachmentItem,
  type BalanceItem,
  type NetworkId,
  type NetworkItem,
  type ServiceId,
} from '#libs/model';
import { contains, parseIpv4, parsePrefix } from '../ipv4.js';
import { partsOf, withTwin } from '../subnet-parts.js';
import type { LocalProgram, NetworkProgram } from '../contract.js';

interface Entry {
  addresses: string[];
  /** The services with this name that may scale to zero. */
  sleepers: ServiceId[];
  /** The services with this name, and whether each has a task on this network. */
  services?: Map<ServiceId, boolean>;
  /** The part of this entry that belongs to each stack. */
  stacks?: Map<string, Entry>;
}

interface Owner {
  stack?: string | undefined;
  sleepers?: readonly ServiceId[];
  service?: [id: ServiceId, hasTask: boolean];
}

type Names = Map<string, Map<string, Entry>>;

export class Zone {
  /** Lower-case name to addresses, by network. */
  readonly #names: Names = new Map();
  /**
   * The hostnames of tasks. A service with the same name takes precedence, because `db` is often the hostname of the
   * service `db`.
   */
  readonly #hostnames: Names = new Map();
  /** Each network's name, and a sort key for its lookup order among a container's networks. */
  readonly #places = new Map<string, { name: string; place: string }>();
  readonly #pointers = new Map<string, { name: string; networkId: string }[]>();
  readonly #networksOfAddress = new Map<string, string[]>();
  readonly #stackOfAddress = new Map<string, string>();
  /** The aliases that containers have defined with `--link`, by container ID or address, and then by network. */
  readonly #links = new Map<string, { networkId: string; names: Readonly<Record<string, string>> }[]>();
  readonly #subnets: { id: string; prefix: ReturnType<typeof parsePrefix> }[] = [];
  readonly #isolated: ReadonlySet<string>;
  readonly #blocksOutside: boolean;
  /** Networks of the cluster with IPv6. */
  readonly #twins = new Map<string, NetworkItem>();

  constructor(program?: NetworkProgram, local?: LocalProgram) {
    this.#isolated = new Set(local?.isolated);
    this.#blocksOutside = program?.settings?.blocksOutside === true;
    if (local) this.#addLocal(local);
    if (!program) return;
    for (const network of program.networks) {
      this.#names.set(network.id, new Map());
      this.#hostnames.set(network.id, new Map());
      this.#place(network, 'cluster');
      for (const { subnet } of partsOf(network))
        this.#subnets.push({ id: network.id, prefix: parsePrefix(subnet) });
      if (network.ipv6Subnet !== undefined) this.#twins.set(network.id, network);
    }
    for (const item of program.balance) this.#addService(item);
    for (const item of program.attachments ?? []) this.#addAttachment(item);
  }

  #addLocal(local: LocalProgram): void {
    for (const network of local.networks) {
      const { id, further = [] } = network;
      this.#names.set(id, new Map());
      this.#place(network, 'node');
      for (const { subnet } of [network, ...further]) this.#subnets.push({ id, prefix: parsePrefix(subnet) });
    }
    for (const { addresses, asksFrom } of local.endpoints) {
      const own = addresses.map(({ networkId }) => networkId);
      for (const address of asksFrom) this.#networksOfAddress.set(address, own);
      for (const { networkId, address, ipv6Address, names, links } of addresses) {
        const both = ipv6Address === undefined ? [address] : [address, ipv6Address];
        if (links)
          for (const asker of asksFrom)
            this.#links.set(asker, [...(this.#links.get(asker) ?? []), { networkId, names: links }]);
        for (const name of new Set(names)) this.#add(networkId, name, both);
        const [name] = names;
        if (name !== undefined) for (const each of both) this.#pointers.set(each, [{ name, networkId }]);
      }
    }
  }

  #place(
    { id, name = '', internal }: { id: string; name?: string; internal: boolean },
    of: 'cluster' | 'node',
  ) {
    this.#places.set(id, { name, place: `${of} ${internal ? 'then' : 'first'} ${name}` });
  }

  #both(networkId: string, address: string): string[] {
    return withTwin(this.#twins.get(networkId), address);
  }

  #point(networkId: string, address: string, name: string): void {
    for (const each of this.#both(networkId, address))
      this.#pointers.set(each, [...(this.#pointers.get(each) ?? []), { name, networkId }]);
  }

  #add(
    networkId: string,
    name: string,
    addresses: readonly string[],
    to = this.#names,
    { stack, sleepers = [], service }: Owner = {},
  ): void {
    const names = to.get(networkId);
    if (!names) return;
    const entry = entryOf(names, name.toLowerCase());
    for (const each of stack === undefined
      ? [entry]
      : [entry, entryOf((entry.stacks ??= new Map()), stack)]) {
      each.addresses.push(...addresses);
      each.sleepers.push(...sleepers);
      if (service) (each.services ??= new Map()).set(...service);
    }
  }

  /**
   * Adds the attachment's forward and reverse records, but not its networks as a client. Its own node gets those from
   * the local program.
   */
  #addAttachment({ networkId, address, names }: AttachmentItem): void {
    if (address === undefined) return;
    const both = this.#both(networkId, address);
    for (const name of new Set(names)) this.#add(networkId, name, both);
    const [first] = names;
    if (first === undefined) return;
    for (const each of both) this.#pointers.set(each, [{ name: first, networkId }]);
  }

  #addService(item: BalanceItem): void {
    const networkIds = new Set<NetworkId>(item.endpoint.virtualIps.map((vip) => vip.networkId));
    const { stack } = item;
    for (const { networks } of [...(item.inactive ?? []), ...item.endpoints]) {
      const own = networks.map(({ networkId }) => networkId as string);
      for (const { address } of networks) {
        this.#networksOfAddress.set(address, own);
        if (stack !== undefined) this.#stackOfAddress.set(address, stack);
      }
    }
    for (const endpoint of item.endpoints) {
      for (const { networkId, address } of endpoint.networks) {
        networkIds.add(networkId);
        const name = taskNameOf(item.name, { ...endpoint, id: endpoint.taskId });
        const both = this.#both(networkId, address);
        this.#add(networkId, name, both);
        for (const hostname of endpoint.hostnames ?? []) {
          this.#add(networkId, hostname, both, this.#hostnames, { stack });
        }
        this.#point(networkId, address, name);
      }
    }
    for (const networkId of Object.keys(item.aliases) as NetworkId[]) networkIds.add(networkId);
    const sleepers = item.sleepsAfterMs === undefined ? [] : [item.id];
    for (const networkId of networkIds) {
      const tasks = endpointsInUse(item).flatMap((endpoint) =>
        endpoint.networks
          .filter((network) => network.networkId === networkId)
          .flatMap((network) => this.#both(networkId, network.address)),
      );
      const vip = item.endpoint.virtualIps.find((entry) => entry.networkId === networkId)?.address;
      const addresses =
        item.endpoint.mode === 'vip' && vip !== undefined ? this.#both(networkId, vip) : tasks;
      for (const name of new Set([item.name, ...(item.aliases[networkId] ?? [])])) {
        this.#add(networkId, name, addresses, this.#names, {
          stack,
          sleepers,
          service: [item.id, tasks.length > 0],
        });
        this.#add(networkId, `tasks.${name}`, tasks, this.#names, { stack, sleepers });
      }
      if (vip !== undefined) this.#point(networkId, vip, item.name);
    }
  }

  /**
   * Returns the networks of the container with this address or ID: those in the balance items or the local program, or
   * else the network whose subnet contains the address. Empty for an unknown address.
   */
  networksOf(address: string): readonly string[] {
    const known = this.#networksOfAddress.get(address);
    if (known) return known;
    const value = parseIpv4(address);
    if (value === undefined) return [];
    return this.#subnets.flatMap(({ id, prefix }) => (prefix && contains(prefix, value) ? [id] : []));
  }

  stackOf(address: string): string | undefined {
    return this.#stackOfAddress.get(address);
  }

  /** Returns true if the zone knows this container ID. It knows only the IDs of the local program's endpoints. */
  knows(asker: string): boolean {
    return this.#networksOfAddress.has(asker);
  }

  /**
   * Resolves a `--link` alias of the querying container. Returns the real name and the networks to search, because an
   * alias applies only on its own networks.
   */
  meant(
    name: string,
    asker: string,
    networkIds: readonly string[],
  ): { name: string; networkIds: readonly string[] } {
    const key = name.toLowerCase();
    const linked = (this.#links.get(asker) ?? []).filter(({ names }) => Object.hasOwn(names, key));
    const meant = linked[0]?.names[key];
    return meant === undefined
      ? { name, networkIds }
      : { name: meant, networkIds: linked.map(({ networkId }) => networkId) };
  }

  allNetworks(): readonly string[] {
    return [...this.#names.keys()];
  }

  /**
   * Returns a name's addresses on the first of these networks that has it. Empty if the name exists without an address,
   * and undefined if it does not exist. `web.front` searches only the network `front`.
   * The order is Docker's: cluster networks before local ones, then internal ones last, then by name. If the caller's
   * `stack` has the name on any of them, other stacks are ignored, even while its own service has no address.
   */
  lookup(name: string, networkIds: readonly string[], stack?: string): string[] | undefined {
    const entry = this.#entry(name, networkIds, stack);
    return entry && [...new Set(entry.addresses)];
  }

  /** True if the name exists on these networks, but not in the stack. */
  isForeign(name: string, networkIds: readonly string[], stack: string): boolean {
    const entries = this.#all(name.toLowerCase(), networkIds);
    return entries.length > 0 && !entries.some(({ stacks }) => stacks?.has(stack));
  }

  /** True if the name is a short name in another stack, which this stack may come to have too. */
  isForeignAlias(name: string, networkIds: readonly string[], stack: string): boolean {
    const key = name.toLowerCase();
    const owners = this.#all(key, networkIds).flatMap(({ stacks }) => [...(stacks?.keys() ?? [])]);
    return !owners.includes(stack) && owners.some((owner) => !key.includes(`${owner.toLowerCase()}_`));
  }

  /** The services that may scale to zero among those that `lookup` answers with. */
  sleepersNamed(name: string, networkIds: readonly string[], stack?: string): readonly ServiceId[] {
    return this.#entry(name, networkIds, stack)?.sleepers ?? [];
  }

  #entry(name: string, networkIds: readonly string[], stack: string | undefined): Entry | undefined {
    const placeOf = (id: string): string => this.#places.get(id)?.place ?? '';
    const ordered = [...networkIds].sort((a, b) => (placeOf(a) < placeOf(b) ? -1 : 1));
    const key = name.toLowerCase();
    const found = this.#find(key, ordered, stack);
    if (found !== undefined) return found;
    for (let dot = key.lastIndexOf('.'); dot > 0; dot = key.lastIndexOf('.', dot - 1)) {
      const network = key.slice(dot + 1);
      const meant = ordered.filter((id) => this.#places.get(id)?.name.toLowerCase() === network);
      const there = this.#find(key.slice(0, dot), meant, stack);
      if (there !== undefined) return there;
    }
    return undefined;
  }

  #all(key: string, networkIds: readonly string[]): Entry[] {
    return [this.#names, this.#hostnames].flatMap((names) =>
      networkIds.flatMap((id) => names.get(id)?.get(key) ?? []),
    );
  }

  #find(key: string, networkIds: readonly string[], stack: string | undefined): Entry | undefined {
    const all = this.#all(key, networkIds);
    const own = stack === undefined ? [] : all.flatMap(({ stacks }) => stacks?.get(stack) ?? []);
    const found = own.length > 0 ? own : all;
    const first = found.find(({ addresses, sleepers }) => addresses.length + sleepers.length > 0) ?? found[0];
    // Prefer a network on which the service has a task, because a service that joins a network gets its virtual address
    // there first.
    const ids = [...(first?.services?.keys() ?? [])];
    return found.find(({ services }) => ids.some((id) => services?.get(id))) ?? first;
  }

  /** `NAME.NETWORK` of the container at an address on one of these networks, as Docker answers. */
  reverse(address: string, networkIds: readonly string[]): string | undefined {
    const found = this.#pointers.get(address)?.find(({ networkId }) => networkIds.includes(networkId));
    if (found === undefined) return undefined;
    const network = this.#places.get(found.networkId)?.name ?? '';
    const full = `${found.name}.${network}`;
    // Use the first form that is a valid DNS name. Container and network names need not be.
    return [full, found.name].find(isDomainName);
  }

  /**
   * Returns true if the container with this ID or address is on internal networks only, or in a rehearsal. The node
   * must not forward its queries.
   */
  isIsolated(asker: string): boolean {
    return this.#blocksOutside || this.#isolated.has(asker);
  }
}

function entryOf(entries: Map<string, Entry>, key: string): Entry {
  let entry = entries.get(key);
  if (entry === undefined) entries.set(key, (entry = { addresses: [], sleepers: [] }));
  return entry;
}

function isDomainName(name: string): boolean {
  return (
    Buffer.byteLength(name) <= 253 &&
    name.split('.').every((label) => label !== '' && Buffer.byteLength(label) <= 63)
  );
}
