/**
 * Tracks which shared items each node needs: the networks that it has tasks on, the services on them, the ports that
 * are published on every node, and the nodes that it exchanges packets with. Nearly all items are sent by topic,
 * identically to all members. The rest go to individual nodes. Updated incrementally with each change.
 */
import {
  type AssignmentKind,
  type Attachment,
  type BalanceItem,
  type ClusterView,
  type Network,
  type NetworkId,
  type Node,
  type NodeId,
  type ServiceId,
  type Task,
  type TaskId,
} from '#libs/model';
import { isTold, isUnconfined, splitKey, type ItemKey } from './assignment-items.js';
import { Audience } from './audience.js';
import { hasIngressPort } from './closed-entries.js';
import type { ItemKind } from './item-kinds.js';
import type { Neighbours } from './neighbours.js';
import { NodeGroups } from './node-groups.js';

/**
 * `everyone`: the items that every node needs. No other topic repeats them.
 * `published:`: all peers, for managers and for nodes with published or routed tasks.
 * `unconfined:`: all items, for nodes with tasks on the host network, which may connect to any service.
 * `network:ID`: the items that the nodes on one network need.
 * `kind:KIND`: the items of one feature's kind.
 */
export type Topic = 'everyone' | 'published:' | 'unconfined:' | `network:${string}` | `kind:${string}`;

/** Nodes that are peers of all others: managers, and nodes with tasks that are routed or published on every node. */
const published = 'published:';
/** Nodes with tasks on the host network. */
const unconfined = 'unconfined:';
const onNetwork = (id: string): `network:${string}` => `network:${id}`;
const audienceOf = (kind: string): `kind:${string}` => `kind:${kind}`;
const runsService = (id: string): string => `service:${id}`;

function isTopic(group: string): group is Topic {
  return !group.startsWith('service:');
}

/** Where a service can be reached. */
interface Reach {
  networks: ReadonlySet<NetworkId>;
  /**
   * The networks that carry traffic from every node's published ports or gateway to the service's tasks. Empty if the
   * service is not routed and publishes no port on every node.
   */
  entries: ReadonlySet<NetworkId>;
  isPublished: boolean;
}

const nowhere: Reach = { networks: new Set(), entries: new Set(), isPublished: false };

/** Receives changes in which nodes need which items, as opposed to changes of the items themselves. */
export interface NeedsListener {
  /** Called when an item is added to the topic. */
  gained(topic: Topic, key: ItemKey): void;
  /** Called when an item is removed from the topic. Its members may still need the item for another reason. */
  lost(topic: Topic, key: ItemKey): void;
  joined(nodeId: NodeId, topic: Topic): void;
  left(nodeId: NodeId, topic: Topic): void;
  /** Called when a node may have started or stopped needing an item individually. */
  single(nodeId: NodeId, key: ItemKey): void;
}

export class NodeNeeds {
  readonly #listener: NeedsListener;
  readonly #groups = new NodeGroups();
  readonly #neighbours: Neighbours;
  readonly #reaches = new Map<ServiceId, Reach>();
  readonly #servicesOn = new Map<NetworkId, Set<ServiceId>>();
  readonly #publishedServices = new Set<ServiceId>();
  /** The tasks on the host network. Only a task's revision shows that, and both may be deleted at the same time. */
  readonly #unconfinedTasks = new Set<TaskId>();
  readonly #attachments = new Map<string, NetworkId>();
  readonly #attachmentsOn = new Map<NetworkId, Set<string>>();
  /** How many published or routed services each network leads to. The ingress network counts one more. */
  readonly #entries = new Map<NetworkId, number>();

  readonly #audiences: ReadonlyMap<Topic, Audience>;
  /** Keys of the existing items, by feature kind. */
  readonly #featureItems: ReadonlyMap<string, Set<ItemKey>>;

  constructor(listener: NeedsListener, neighbours: Neighbours, featureKinds: readonly ItemKind[] = []) {
    this.#audiences = new Map(featureKinds.map((each) => [audienceOf(each.kind), new Audience(each)]));
    this.#featureItems = new Map(featureKinds.map(({ kind }) => [kind, new Set()]));
    this.#listener = listener;
    this.#neighbours = neighbours;
  }

  needs(nodeId: NodeId, key: ItemKey): boolean {
    const { kind, id } = splitKey(key);
    const isIn = (group: string): boolean => this.#groups.has(group, nodeId);
    if (this.#featureItems.has(kind)) return isIn(audienceOf(kind));
    if (this.#isForAll(kind, id) || isIn(unconfined)) return true;
    switch (kind) {
      case 'network':
        return isIn(onNetwork(id));
      case 'balance':
        return isIn(runsService(id)) || this.#isReachedFrom(nodeId, id as ServiceId);
      case 'attachment': {
        const network = this.#attachments.get(id);
        return network !== undefined && isIn(onNetwork(network));
      }
      case 'peer':
        return this.#meets(nodeId, id as NodeId);
      default:
        return false;
    }
  }

  *topicsOf(nodeId: NodeId): Iterable<Topic> {
    yield 'everyone';
    for (const group of this.#groups.ofNode(nodeId)) if (isTopic(group)) yield group;
  }

  isMember(nodeId: NodeId, topic: Topic): boolean {
    return topic === 'everyone' || this.#groups.has(topic, nodeId);
  }

  membersOf(topic: Topic): Iterable<NodeId> {
    return topic === 'everyone' ? this.#neighbours.all() : this.#groups.of(topic);
  }

  isIn(topic: Topic, key: ItemKey): boolean {
    const { kind, id } = splitKey(key);
    if (this.#featureItems.has(kind) || topic.startsWith('kind:')) return topic === audienceOf(kind);
    if (topic === 'everyone' || this.#isForAll(kind, id))
      return topic === 'everyone' && this.#isForAll(kind, id);
    if (topic === unconfined) return true;
    if (topic === published) return kind === 'peer';
    const network = splitKey(topic).id as NetworkId;
    switch (kind) {
      case 'network':
        return id === network;
      case 'balance':
        return this.#reachOf(id as ServiceId).networks.has(network);
      case 'attachment':
        return this.#attachments.get(id) === network;
      default:
        return kind === 'peer' && this.#groups.has(topic, id as NodeId);
    }
  }

  /** Returns the keys of a topic's items. Undefined means all items that are not in `everyone`. */
  contentsOf(topic: Topic): ItemKey[] | undefined {
    if (topic === unconfined) return undefined;
    if (topic.startsWith('kind:')) return [...(this.#featureItems.get(splitKey(topic).id) ?? [])];
    const keys = (kind: AssignmentKind, ids: Iterable<string> = []): ItemKey[] =>
      Array.from(ids, (id): ItemKey => `${kind}:${id}`);
    if (topic === 'everyone')
      return [
        'settings:settings',
        ...keys('network', this.#entries.keys()),
        ...keys('balance', this.#publishedServices),
        ...keys('peer', this.#groups.of(published)),
      ];
    if (topic === published) return this.#notForAll(keys('peer', this.#neighbours.all()));
    const network = splitKey(topic).id as NetworkId;
    return this.#notForAll([
      `network:${network}`,
      ...keys('balance', this.#servicesOn.get(network)),
      ...keys('attachment', this.#attachmentsOn.get(network)),
      ...keys('peer', this.#groups.of(topic)),
    ]);
  }

  topicsWith(key: ItemKey): Topic[] {
    const { kind, id } = splitKey(key);
    if (this.#featureItems.has(kind)) return [audienceOf(kind)];
    if (this.#isForAll(kind, id)) return ['everyone'];
    switch (kind) {
      case 'network':
        return [unconfined, onNetwork(id)];
      case 'balance':
        return [unconfined, ...Array.from(this.#reachOf(id as ServiceId).networks, onNetwork)];
      case 'attachment': {
        const network = this.#attachments.get(id);
        return network === undefined ? [unconfined] : [unconfined, onNetwork(network)];
      }
      default: {
        const networks = [...this.#groups.ofNode(id as NodeId)].filter((group) =>
          group.startsWith('network:'),
        );
        return [unconfined, published, ...(networks as Topic[])];
      }
    }
  }

  /**
   * Returns the nodes that need an item individually: a node and its neighbours, or the nodes that run a service but do
   * not get it through a network's topic yet.
   */
  singlesWith(key: ItemKey): NodeId[] {
    const { kind, id } = splitKey(key);
    if (this.#isForAll(kind, id)) return [];
    if (kind === 'peer') return [id as NodeId, ...this.#neighbours.of(id as NodeId)];
    if (kind !== 'balance') return [];
    return [...this.#groups.of(runsService(id))].filter(
      (each) => !this.#isReachedFrom(each, id as ServiceId),
    );
  }

  singlesOf(nodeId: NodeId): ItemKey[] {
    const keys: ItemKey[] = [`peer:${nodeId}`];
    for (const other of this.#neighbours.of(nodeId)) keys.push(`peer:${other}`);
    for (const group of this.#groups.ofNode(nodeId)) {
      const { kind, id } = splitKey(group);
      if (kind === 'service' && !this.#isReachedFrom(nodeId, id as ServiceId)) keys.push(`balance:${id}`);
    }
    return this.#notForAll(keys);
  }

  /** Yields the nodes that need an item, possibly with duplicates. */
  *nodesWith(key: ItemKey): Iterable<NodeId> {
    for (const topic of this.topicsWith(key)) yield* this.membersOf(topic);
    yield* this.singlesWith(key);
  }

  node(before: Readonly<Node> | undefined, after: Readonly<Node> | undefined): void {
    const node = after ?? before;
    if (node === undefined) return;
    if (before?.manager !== undefined && after?.manager === undefined) this.#leave(published, node.id);
    const tell = (one: NodeId, other: NodeId): void => {
      this.#listener.single(one, `peer:${other}`);
      this.#listener.single(other, `peer:${one}`);
    };
    if (before === undefined) this.#neighbours.add(node.id, node.index, tell);
    if (after === undefined) this.#neighbours.remove(node.id, tell);
    if (before?.manager === undefined && after?.manager !== undefined) this.#enter(published, node.id);
    for (const [topic, audience] of this.#audiences) {
      for (const id of audience.update(node.id, after)) {
        const [was, is] = [this.#groups.has(topic, id), audience.has(id)];
        if (is && !was) this.#enter(topic, id);
        if (was && !is) this.#leave(topic, id);
      }
    }
  }

  /** Ignores Swarm's kinds. */
  featureItem(kind: AssignmentKind, id: string, exists: boolean): void {
    const keys = this.#featureItems.get(kind);
    if (exists) keys?.add(`${kind}:${id}`);
    else keys?.delete(`${kind}:${id}`);
  }

  /**
   * The ingress network, the default for services that name none, goes to every node, so that no task waits for it to
   * be created.
   */
  network(before: Readonly<Network> | undefined, after: Readonly<Network> | undefined): void {
    if (after?.spec.Ingress === true && before?.spec.Ingress !== true) this.#countEntry(after.id, 1);
    if (before?.spec.Ingress === true && after?.spec.Ingress !== true) this.#countEntry(before.id, -1);
  }

  task(before: Readonly<Task> | undefined, after: Readonly<Task> | undefined, view: ClusterView): void {
    const was = before && isTold(before) ? before : undefined;
    const is = after && isTold(after) ? after : undefined;
    if (was?.nodeId === is?.nodeId && was?.networks === is?.networks) return;
    const left = was === undefined ? [] : groupsOf(was, this.#unconfinedTasks.delete(was.id));
    // Enter before leaving, so that the node does not briefly drop out of a group that it stays in.
    if (is !== undefined) {
      const isOnHost = isUnconfined(view, is);
      if (isOnHost) this.#unconfinedTasks.add(is.id);
      for (const group of groupsOf(is, isOnHost)) this.#enter(group, is.nodeId as NodeId);
    }
    for (const group of left) this.#leave(group, was?.nodeId as NodeId);
  }

  attachment(before: Readonly<Attachment> | undefined, after: Readonly<Attachment> | undefined): void {
    if (before?.nodeId === after?.nodeId && before?.networkId === after?.networkId) return;
    if (after) {
      this.#attachments.set(after.id, after.networkId);
      setOf(this.#attachmentsOn, after.networkId).add(after.id);
      this.#enter(onNetwork(after.networkId), after.nodeId);
      this.#listener.gained(onNetwork(after.networkId), `attachment:${after.id}`);
    }
    if (before) {
      if (after === undefined) this.#attachments.delete(before.id);
      if (after?.networkId !== before.networkId) {
        drop(this.#attachmentsOn, before.networkId, before.id);
        this.#listener.lost(onNetwork(before.networkId), `attachment:${before.id}`);
      }
      this.#leave(onNetwork(before.networkId), before.nodeId);
    }
  }

  /**
   * `item` is the service's current load balancing item, or undefined if it has none. `isRouted` means that gateways
   * connect to its tasks, so it is reachable from every node, like a service with a published port. So it is
   * while it has `kept` networks, which are those of `ClosedEntries`.
   */
  service(
    id: ServiceId,
    item: BalanceItem | undefined,
    isRouted = false,
    kept: readonly NetworkId[] = [],
  ): void {
    const key: ItemKey = `balance:${id}`;
    const before = this.#reachOf(id);
    const own = item === undefined ? { ...nowhere, isPublished: isRouted } : reachOf(item, isRouted);
    const after =
      kept.length === 0 ? own : { ...own, entries: new Set([...own.entries, ...kept]), isPublished: true };
    if (item === undefined && !after.isPublished) this.#reaches.delete(id);
    else this.#reaches.set(id, after);
    for (const network of before.networks) {
      if (after.networks.has(network)) continue;
      drop(this.#servicesOn, network, id);
      this.#listener.lost(onNetwork(network), key);
    }
    for (const network of after.networks) {
      setOf(this.#servicesOn, network).add(id);
      if (!before.networks.has(network)) this.#listener.gained(onNetwork(network), key);
    }
    for (const network of after.entries) if (!before.entries.has(network)) this.#countEntry(network, 1);
    for (const network of before.entries) if (!after.entries.has(network)) this.#countEntry(network, -1);
    if (before.isPublished === after.isPublished) return;
    if (after.isPublished) this.#publishedServices.add(id);
    else this.#publishedServices.delete(id);
    this.#turned(key, after.isPublished);
    for (const nodeId of this.#groups.of(runsService(id))) {
      if (after.isPublished) this.#enter(published, nodeId);
      else this.#leave(published, nodeId);
    }
  }

  #notForAll(keys: ItemKey[]): ItemKey[] {
    return keys.filter((key) => {
      const { kind, id } = splitKey(key);
      return !this.#isForAll(kind, id);
    });
  }

  #reachOf(id: ServiceId): Reach {
    return this.#reaches.get(id) ?? nowhere;
  }

  #isReachedFrom(nodeId: NodeId, id: ServiceId): boolean {
    for (const network of this.#reachOf(id).networks)
      if (this.#groups.has(onNetwork(network), nodeId)) return true;
    return false;
  }

  #isForAll(kind: string, id: string): boolean {
    if (kind === 'settings') return true;
    if (kind === 'network') return this.#entries.has(id as NetworkId);
    if (kind === 'balance') return this.#reachOf(id as ServiceId).isPublished;
    return kind === 'peer' && this.#groups.has(published, id as NodeId);
  }

  /**
   * Returns true if `one` needs `other` as a peer. Traffic to published ports flows between every node and the nodes
   * that run the tasks.
   */
  #meets(one: NodeId, other: NodeId): boolean {
    if (one === other || this.#groups.has(published, one) || this.#neighbours.areNear(one, other))
      return true;
    for (const group of this.#groups.ofNode(one))
      if (group.startsWith('network:') && this.#groups.has(group, other)) return true;
    return false;
  }

  #countEntry(network: NetworkId, by: 1 | -1): void {
    const count = (this.#entries.get(network) ?? 0) + by;
    if (count === 0) this.#entries.delete(network);
    else this.#entries.set(network, count);
    if (count === (by === 1 ? 1 : 0)) this.#turned(`network:${network}`, by === 1);
  }

  /**
   * Called when an item enters or leaves `everyone`. On leaving, it is sent again to the nodes that still need it,
   * because they may have missed its last update in `everyone`.
   */
  #turned(key: ItemKey, isForAll: boolean): void {
    if (isForAll) {
      this.#listener.gained('everyone', key);
      return;
    }
    this.#listener.lost('everyone', key);
    for (const topic of this.topicsWith(key)) this.#listener.gained(topic, key);
    for (const nodeId of this.singlesWith(key)) this.#listener.single(nodeId, key);
  }

  /**
   * Called when a node enters or leaves a group. For a service's group, notifies the listener and returns where the
   * service is reachable.
   */
  #noteRunner(group: string, nodeId: NodeId): Reach {
    const { kind, id } = splitKey(group);
    const reach = kind === 'service' ? this.#reaches.get(id as ServiceId) : undefined;
    if (reach !== undefined) this.#listener.single(nodeId, `balance:${id}`);
    return reach ?? nowhere;
  }

  #enter(group: string, nodeId: NodeId): void {
    if (!this.#groups.enter(group, nodeId)) return;
    if (isTopic(group)) this.#listener.joined(nodeId, group);
    if (group.startsWith('network:')) this.#listener.gained(group as Topic, `peer:${nodeId}`);
    if (group === published) this.#turned(`peer:${nodeId}`, true);
    if (this.#noteRunner(group, nodeId).isPublished) this.#enter(published, nodeId);
  }

  #leave(group: string, nodeId: NodeId): void {
    if (!this.#groups.leave(group, nodeId)) return;
    if (isTopic(group)) this.#listener.left(nodeId, group);
    if (group.startsWith('network:')) this.#listener.lost(group as Topic, `peer:${nodeId}`);
    if (group === published) this.#turned(`peer:${nodeId}`, false);
    if (this.#noteRunner(group, nodeId).isPublished) this.#leave(published, nodeId);
  }
}

function groupsOf({ serviceId, networks }: Readonly<Task>, isOnHost: boolean): string[] {
  const own = networks.map(({ networkId }) => onNetwork(networkId));
  return [runsService(serviceId), ...(isOnHost ? [unconfined] : own)];
}

function reachOf(item: BalanceItem, isRouted: boolean): Reach {
  const { endpoint, endpoints, inactive = [], aliases } = item;
  const isPublished = isRouted || hasIngressPort(item);
  const networks = new Set(endpoint.virtualIps.map(({ networkId }) => networkId));
  // A service without tasks or a virtual IP keeps its names: a lookup may wake it, and must not find another stack's service instead.
  for (const id of Object.keys(aliases)) networks.add(id as NetworkId);
  const entries = new Set<NetworkId>();
  for (const { networks: own } of [...endpoints, ...inactive]) {
    for (const { networkId } of own) networks.add(networkId);
    if (isPublished && own[0] !== undefined) entries.add(own[0].networkId);
  }
  return { networks, entries, isPublished };
}

function setOf<K, V>(map: Map<K, Set<V>>, key: K): Set<V> {
  let set = map.get(key);
  if (set === undefined) map.set(key, (set = new Set()));
  return set;
}

function drop<K, V>(map: Map<K, Set<V>>, key: K, value: V): void {
  const set = map.get(key);
  set?.delete(value);
  if (set?.size === 0) map.delete(key);
}
