/**
 * Tracks the other managers' addresses. They come from the store, and are also saved on disk, because managers that all
 * start at once must find each other before any of them can apply the end of the log.
 */
import { replaceDurablySync } from '#libs/files';
import type { Log } from '#libs/log';
import type { ClusterStore } from '#libs/model';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface GroupPeersOptions {
  stateDir: string;
  /** This manager's Raft ID. */
  self: string;
  store: Pick<ClusterStore, 'view' | 'watch'>;
  setPeers(addresses: ReadonlyMap<string, string>): void;
  log: Log;
}

/** The format on disk. Some stored files have no node IDs. */
type Line = [raftId: string, address: string, nodeId?: string];

export class GroupPeers {
  readonly #options: GroupPeersOptions;
  readonly #file: string;
  #peers: readonly Line[] = [];
  #unwatch: (() => void) | undefined;

  constructor(options: GroupPeersOptions) {
    this.#options = options;
    this.#file = join(options.stateDir, 'raft-peers.json');
  }

  /** With `alone`, the other managers are permanently lost, so the saved list is ignored. */
  start(options: { alone: boolean }): void {
    this.#peers = options.alone ? [] : this.#read();
    this.#tell();
    this.#follow();
    this.#unwatch = this.#options.store.watch((event) => {
      if (event.isSnapshot || event.changes.some((change) => change.table === 'nodes')) this.#follow();
    });
  }

  stop(): void {
    this.#unwatch?.();
  }

  /** Addresses of the other managers. */
  addresses(): string[] {
    return this.#peers.map(([, address]) => address);
  }

  /** Returns the ID of the node that a Raft member runs on. The member's certificate must name that node. */
  holderOf(raftId: string): string | undefined {
    return this.#peers.find(([id]) => id === raftId)?.[2];
  }

  /** Adopts the list of peers from another manager, until the store has them. */
  learn(peers: readonly { raftId: string; address: string; nodeId: string }[]): void {
    this.#take(peers.map(({ raftId, address, nodeId }) => [raftId, address, nodeId]));
  }

  /**
   * Adopts the store's list of managers once it includes this manager. Until then, it is older than the list from
   * `learn`.
   */
  #follow(): void {
    const { store, self } = this.#options;
    const lines: Line[] = [];
    for (const { id, manager } of store.view().managers()) {
      if (manager !== undefined) lines.push([manager.raftId, manager.address, id]);
    }
    if (lines.some(([raftId]) => raftId === self)) this.#take(lines);
  }

  #take(all: Line[]): void {
    const { self, log } = this.#options;
    const lines = all.filter(([id]) => id !== self).sort(([a], [b]) => (a < b ? -1 : 1));
    const text = JSON.stringify(lines);
    if (text === JSON.stringify(this.#peers)) return;
    this.#peers = lines;
    this.#tell();
    try {
      // Write durably: after a power failure of the whole cluster, no other manager can supply the list.
      replaceDurablySync(this.#file, text);
    } catch (error) {
      // The disk is probably full. The previous list is nearly as good for the next start.
      log('warn', 'cannot save the list of managers', { error });
    }
  }

  #tell(): void {
    this.#options.setPeers(new Map(this.#peers.map(([id, address]) => [id, address])));
  }

  #read(): Line[] {
    try {
      const lines = JSON.parse(readFileSync(this.#file, 'utf8')) as Line[];
      return lines.map(([raftId, address, nodeId]) => [raftId, address, nodeId]);
    } catch {
      // The file is absent at the first start. If it is damaged, the other managers send the list again.
      return [];
    }
  }
}
