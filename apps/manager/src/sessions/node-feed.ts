/** One connected node: how far it has read its topics, and what else it is to be told. */
import type { AssignmentItem, NodeId, TaskId } from '#libs/model';
import { assignmentFields, readyAssignment, type ReadyMessage, type session } from '#libs/rpc';
import type { ItemKey } from './assignment-items.js';
import type { NodeNeeds, Topic } from './node-needs.js';
import { OwnItems } from './own-items.js';
import type { SharedItems } from './shared-items.js';
import { removal, type Reading, type Topics } from './topics.js';
import { itemField } from './wire.js';

/** Keeps a message well under the transport's limit. */
const messageBytesMax = 1024 * 1024;

/** What all nodes' feeds are written from. */
export interface Sources {
  readonly needs: NodeNeeds;
  readonly topics: Topics;
  readonly items: SharedItems;
}

export interface Moment {
  generation: number;
  /** For acknowledgements: every message is to have one. */
  isAnyoneWaiting: boolean;
  tasksOf(nodeId: NodeId): Iterable<{ id: TaskId }>;
  /** A task with what it refers to, as it is now; nothing for one that the node is not told of. */
  itemsOf(taskId: TaskId): readonly AssignmentItem[];
}

interface News {
  puts: Buffer[];
  removes: Buffer[];
}

export interface FeedOptions extends Reading {
  /** False: the stream is full; nothing is sent until it has drained. */
  send: (message: ReadyMessage) => boolean;
}

export class NodeFeed {
  readonly nodeId: NodeId;
  readonly #options: FeedOptions;
  readonly #places = new Map<Topic, number>();
  /** Topics that may have something for it: a node with hundreds of them looks at no other. */
  readonly #dueTopics = new Set<Topic>();
  /** By network: the node's own blocks, as they were told with a task last. */
  readonly #toldBlocks = new Map<string, string>();
  /** Items that the node may need for itself alone, or need no more. */
  readonly #singles = new Set<ItemKey>();
  /** Items that the node has and may need no more. */
  readonly #checks = new Set<ItemKey>();
  #own = new OwnItems();
  /** Tasks of the node that it is told of next. */
  readonly #tasks = new Set<TaskId>();
  /** The node is told its whole set next. */
  #isNew = true;
  /** Newest generation the node has acknowledged in this session. */
  acknowledged = 0;
  /**
   * Added to every generation that the node is sent, where it is ahead of the leader, as after a restore. It is per node, so that
   * no node can use up the generations of all others.
   */
  generationOffset = 0;
  /** A generation the node has to acknowledge though nothing in its set changes. */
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

  /** The node is a member of the topic no more. What it has not read of it may concern it for another reason. */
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
   * Tells the node what it does not know yet. `isForTasks`: what its own tasks need is enough, the next round brings the rest. False:
   * there was nothing to tell.
   */
  update(now: Moment, sources: Sources, isForTasks = false): boolean {
    // An acknowledgement that somebody waits for says that the node knows everything.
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

  /** Undefined: the node has read too little to go on from there. */
  #readTopics(wanted: Iterable<Topic>, { needs, topics }: Sources): News | undefined {
    const news: News = { puts: [], removes: [] };
    for (const topic of wanted) {
      this.#dueTopics.delete(topic);
      if (!needs.isMember(this.nodeId, topic)) continue;
      const place = this.#places.get(topic);
      const end = topics.endOf(topic);
      if (place === end) continue;
      const fragment = topics.read(topic, place, this.#options);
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

  /** A task's network may have a new part for its node, and be told to everyone in rounds. */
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
    // Agents of earlier versions read in the last part alone what is to be removed.
    parts.at(-1)?.push(...removes);
    parts.forEach((fields, index) => {
      const more = index < parts.length - 1;
      const isTaken = this.#options.send(readyAssignment([assignmentFields({ ...head, more }), ...fields]));
      if (!isTaken) this.congested = true;
    });
  }
}

/** Key of a network's item, and its topic. */
type NetworkKey = `network:${string}`;

function networksOf(items: readonly AssignmentItem[]): Set<NetworkKey> {
  const networks = new Set<NetworkKey>();
  for (const item of items)
    if (item.kind === 'task') for (const { networkId } of item.networks) networks.add(`network:${networkId}`);
  return networks;
}
