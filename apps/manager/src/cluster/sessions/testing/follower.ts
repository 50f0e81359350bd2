/** A node's end of a session, for the dispatcher's tests. */
import { withChange, type AssignmentItem, type ItemChange, type NodeId } from '#libs/model';
import { session, unpackedAssignment, type ReadyMessage } from '#libs/rpc';
import { expect } from 'chai';
import { keyOf } from '../assignment-items.js';
import type { Dispatcher, Feed } from '../dispatcher.js';

/** Applies its messages as an agent does. Sometimes its stream is full, and sometimes it loses its session. */
export class Follower {
  #dispatcher: Dispatcher;
  readonly nodeId: NodeId;
  #feed: Feed | undefined;
  #items = new Map<string, AssignmentItem>();
  #generation = 0;
  isFull = false;
  changes = 0;
  #busyTasks: string[] = [];

  constructor(dispatcher: Dispatcher, nodeId: NodeId) {
    this.#dispatcher = dispatcher;
    this.nodeId = nodeId;
  }

  connect(): void {
    this.isFull = false;
    const feed = this.#dispatcher.attach(this.nodeId, {
      appliedGeneration: this.#generation,
      send: (message) => this.#take(message),
    });
    this.#feed = feed;
    this.#dispatcher.acknowledge(feed, this.#generation);
  }

  disconnect(): void {
    if (this.#feed) this.#dispatcher.detach(this.#feed);
    this.#feed = undefined;
  }

  /** Switches to a new leader, which ends the session with the previous one. */
  follow(leader: Dispatcher): void {
    this.disconnect();
    this.#dispatcher = leader;
  }

  drain(): void {
    this.isFull = false;
    if (this.#feed) this.#dispatcher.drained(this.#feed);
  }

  reportBusy(taskIds: string[]): void {
    this.#busyTasks = taskIds;
    if (this.#feed) this.#dispatcher.acknowledge(this.#feed, this.#generation, taskIds);
  }

  get isConnected(): boolean {
    return this.#feed !== undefined;
  }

  get items(): AssignmentItem[] {
    return [...this.#items].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, item]) => item);
  }

  #take({ bytes }: ReadyMessage): boolean {
    const { body } = session.LeaderMessage.decode(bytes);
    if (body?.$case !== 'assignment') throw new Error('not an assignment');
    const { generation, complete, put, changes, remove, more, silent } = unpackedAssignment(body.assignment);
    expect(more).to.equal(false);
    expect(generation).to.be.above(this.#generation);
    this.#generation = generation;
    if (complete) this.#items.clear();
    for (const { kind, id, body: text } of put) this.#items.set(`${kind}:${id}`, JSON.parse(text.toString()));
    for (const text of changes) {
      const change = JSON.parse(text.toString()) as ItemChange;
      const key = keyOf(change);
      this.#items.set(key, withChange(this.#items.get(key), change));
      this.changes++;
    }
    for (const { kind, id } of remove) this.#items.delete(`${kind}:${id}`);
    const feed = this.#feed;
    if (feed && !silent) setImmediate(() => this.#dispatcher.acknowledge(feed, generation, this.#busyTasks));
    return !this.isFull;
  }
}
