/** The feed of one connected node: how far it has read its topics, and which other items must be sent to it. */
import type { AssignmentItem, NodeId, TaskId } from '#libs/model';
import { assignmentFields, readyAssignment, type ReadyMessage, type session } from '#libs/rpc';
import type { ItemKey } from './assignment-items.js';
import type { NodeNeeds, Topic } from './node-needs.js';
import { OwnItems } from './own-items.js';
import type { SharedItems } from './shared-items.js';
import { removal, type Topics } from './topics.js';
import { itemField } from './wire.js';

/** Keeps a message well under the transport's limit. */
const messageBytesMax = 1024 * 1024;

/** The shared state that all feeds are built from. */
export interface Sources {
  readonly needs: NodeNeeds;
  readonly topics: Topics;
  readonly items: SharedItems;
}

export interface Moment {
  generation: number;
  /** True while a stopping task waits for acknowledgements. Every message must then be acknowledged. */
  isAnyoneWaiting: boolean;
  tasksOf(nodeId: NodeId): Iterable<{ id: TaskId }>;
  /**
   * Returns the current items of a task and of the objects that it refers to. Empty if the task is not sent to the
   * node.
   */
  itemsOf(taskId: TaskId): readonly AssignmentItem[];
}

interface News {
  puts: Buffer[];
  removes: Buffer[];
}

export interface FeedOptions {
  /** Returns false if the stream is full. Nothing more is sent until it has drained. */
  send: (message: ReadyMessage) => boolean;
}

export class NodeFeed {
  readonly nodeId: NodeId;
  readonly #options: FeedOptions;
  readonly #places = new Map<Topic, number>();
  /** The topics that may have unsent changes, so that a node with hundreds of topics need not check them all. */
  readonly #dueTopics = new Set<Topic>();
  /** The node's own address blocks as last sent with a task, by network. */
  readonly #toldBlocks = new Map<string, string>();
  /** Items that the node may have started or stopped needing individually, outside any topic. */
  readonly #singles = new Set<ItemKey>();
  /** Items that the node has, but may no longer need. */
  readonly #checks = new Set<ItemKey>();
  #own = new OwnItems();
  /** The node's own tasks to include in the next message. */
  readonly #tasks = new Set<TaskId>();
  /** True if the next message must contain the node's full assignments. */
  #isNew = true;
  /** The newest generation that the node has acknowledged in this session. */
  acknowledged = 0;
  /**
   * Added to every generation sent to a node that is ahead of the leader, as after a restore. It is per node, so that
   * one node cannot use up the generations of all others.
   */
  generationOffset = 0;
  /** True if the node must acknowledge a new generation even though its assignments are unchanged. */
  announce = false;
  congested = false;

  constructor(nodeId: NodeId, options: FeedOptions) {
    this.nodeId = nodeId;
    this.#options = options;
  }

  task(id: TaskId): void {
    this.#tasks.add(id);
  }

  topic(topic: Topic): void {
    this.#dueTopics.add(topic);
  }

  single(key: ItemKey): void {
    this.#singles.add(key);
  }

  check(key: ItemKey): void {
    this.#checks.add(key);
  }

  /** Called when the node leaves the topic. It may still need the topic's unread items for another reason. */
  left(topic: Topic, { needs, topics, items }: Sources): void {
    this.#toldBlocks.delete(topic);
    const place = this.#places.get(topic);
    if (place === undefined) return;
    this.#places.delete(topic);
    const unread = topics.unread(topic, place);
    if (unread === undefined) return this.#beginAgain();
    for (const key of unread) this.#singles.add(key);
    for (const key of needs.contentsOf(topic) ?? items.keys()) this.#checks.add(key);
  }

  /**
   * Sends the node its pending changes. With `isForTasks`, sends only what its own tasks need, and leaves the rest to
   * the next round. Returns false if there was nothing to send.
   */
  update(now: Moment, sources: Sources, isForTasks = false): boolean {
    // Never send a partial update while an acknowledgement is awaited, because that acknowledgement means that the node
    // has everything.
    const isPart = isForTasks && !this.#isNew && !this.announce && !now.isAnyoneWaiting;
    const complete = this.#isNew;
    if (complete) this.#noteAll(now, sources);
    const { told, gone } = this.#own.change(this.#tasks, now.itemsOf);
    this.#tasks.clear();
    const networks = networksOf(told);
    const shared = this.#readTopics(
      isPart ? networks : ['everyone', ...this.#dueTopics, ...networks],
      sources,
    );
    if (shared === undefined) {
      this.#beginAgain();
      return this.update(now, sources);
    }
    if (!isPart) this.#readSingles(sources, shared);
    for (const item of told) shared.puts.push(itemField(item));
    for (const key of gone) shared.removes.push(removal(key));
    if (isPart) this.#readNetworks(networks, sources, shared);
    this.#isNew = false;
    if (shared.puts.length === 0 && shared.removes.length === 0 && !this.announce && !complete) return false;
    const silent = !complete && !this.announce && !now.isAnyoneWaiting;
    this.announce = false;
    this.#send({ generation: now.generation + this.generationOffset, complete, silent }, shared);
    return true;
  }

  #noteAll({ tasksOf }: Moment, { needs }: Sources): void {
    this.#singles.clear();
    this.#checks.clear();
    for (const topic of needs.topicsOf(this.nodeId)) this.#dueTopics.add(topic);
    for (const key of needs.singlesOf(this.nodeId)) this.#singles.add(key);
    for (const { id } of tasksOf(this.nodeId)) this.#tasks.add(id);
  }

  #beginAgain(): void {
    this.#places.clear();
    this.#own = new OwnItems();
    this.#isNew = true;
  }

  /** Returns undefined if the node is too far behind a topic to continue incrementally. */
  #readTopics(wanted: Iterable<Topic>, { needs, topics }: Sources): News | undefined {
    const news: News = { puts: [], removes: [] };
    for (const topic of wanted) {
      this.#dueTopics.delete(topic);
      if (!needs.isMember(this.nodeId, topic)) continue;
      const place = this.#places.get(topic);
      const end = topics.endOf(topic);
      if (place === end) continue;
      const fragment = topics.read(topic, place);
      if (fragment === undefined) return undefined;
      news.puts.push(...fragment.puts);
      news.removes.push(...fragment.removes);
      this.#places.set(topic, end);
    }
    return news;
  }

  #readSingles({ needs, items }: Sources, news: News): void {
    for (const key of this.#singles) {
      const item = items.get(key);
      if (item === undefined || !needs.needs(this.nodeId, key)) this.#checks.add(key);
      else if (!needs.topicsWith(key).some((topic) => needs.isMember(this.nodeId, topic)))
        news.puts.push(item.put);
    }
    for (const key of this.#checks) {
      if (items.get(key) === undefined || !needs.needs(this.nodeId, key)) news.removes.push(removal(key));
    }
    this.#singles.clear();
    this.#checks.clear();
  }

  /**
   * Sends a task's network at once if it has a new address block for this node. A network that goes to all nodes is
   * otherwise sent only in rounds.
   */
  #readNetworks(networks: Iterable<NetworkKey>, { needs, items }: Sources, news: News): void {
    for (const key of networks) {
      const item = items.get(key);
      if (item?.source.kind !== 'network' || !needs.isIn('everyone', key)) continue;
      const blocks = item.source.blocks[this.nodeId]?.join() ?? '';
      if (this.#toldBlocks.get(key) !== blocks) news.puts.push(item.put);
      this.#toldBlocks.set(key, blocks);
    }
  }

  #send(head: Partial<session.Assignment>, { puts, removes }: News): void {
    const parts: Buffer[][] = [[]];
    let partBytes = 0;
    for (const put of puts) {
      if (partBytes > 0 && partBytes + put.length > messageBytesMax) {
        parts.push([]);
        partBytes = 0;
      }
      parts.at(-1)?.push(put);
      partBytes += put.length;
    }
    parts.at(-1)?.push(...removes);
    parts.forEach((fields, index) => {
      const more = index < parts.length - 1;
      const isTaken = this.#options.send(readyAssignment([assignmentFields({ ...head, more }), ...fields]));
      if (!isTaken) this.congested = true;
    });
  }
}

/** The key of a network's item, which is also the name of its topic. */
type NetworkKey = `network:${string}`;

function networksOf(items: readonly AssignmentItem[]): Set<NetworkKey> {
  const networks = new Set<NetworkKey>();
  for (const item of items)
    if (item.kind === 'task') for (const { networkId } of item.networks) networks.add(`network:${networkId}`);
  return networks;
}
