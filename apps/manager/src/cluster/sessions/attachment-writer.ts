/**
 * Keeps the store's attachments equal to what the connected nodes claim for their running containers. Each node sends
 * its whole list after every change, so losing a message, an agent or a leader loses no state.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import {
  isEnxameError,
  type AppliedChange,
  type AttachmentClaim,
  type Change,
  type ClusterStore,
  type ClusterView,
  type NodeId,
  type Service,
} from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../timing/clock.js';
import { grantedClaims, isAttachable } from './attachment-claims.js';

export type Claims = ReadonlyMap<NodeId, readonly AttachmentClaim[]>;

const retryMs = { first: 500, max: 500 };

/**
 * A disconnected node keeps its attachments until it is down or removed, which frees their addresses. If it returns
 * with the containers still running, it claims them again, and they get new addresses if theirs were taken meanwhile.
 * `only` limits the nodes to check, and defaults to all.
 */
export function planAttachments(view: ClusterView, claims: Claims, only?: readonly NodeId[]): Change[] {
  const changes: Change[] = [];
  const claimed = new Map<NodeId, Map<string, AttachmentClaim>>();
  for (const nodeId of only ?? claims.keys()) {
    const list = claims.get(nodeId);
    if (list !== undefined)
      claimed.set(nodeId, new Map(grantedClaims(view, list).map((claim) => [claim.id, claim])));
  }
  const held = only?.flatMap((nodeId) => view.attachmentsOfNode(nodeId)) ?? view.attachments.all();
  for (const { id, nodeId, networkId, names } of held) {
    const claim = claimed.get(nodeId)?.get(id);
    const isLost = (view.nodes.get(nodeId)?.status.state ?? 'down') === 'down';
    const isOver = claimed.has(nodeId) ? claim === undefined : isLost;
    if (isOver || !isAttachable(view.networks.get(networkId))) {
      changes.push({ op: 'delete', table: 'attachments', id });
    } else if (claim !== undefined && !isDeepStrictEqual(names, claim.names)) {
      changes.push({ op: 'patch', table: 'attachments', id, fields: { names: claim.names } });
    }
  }
  const made = new Set<string>();
  for (const [nodeId, list] of claimed) {
    if (view.nodes.get(nodeId) === undefined) continue;
    for (const claim of list.values()) {
      // This also skips an attachment of another node: a node must never take over another node's attachment.
      if (view.attachments.get(claim.id) !== undefined || made.has(claim.id)) continue;
      made.add(claim.id);
      changes.push({ op: 'put', table: 'attachments', object: { ...claim, nodeId } });
    }
  }
  return changes;
}

export class AttachmentWriter {
  readonly #store: ClusterStore;
  readonly #claims = new Map<NodeId, readonly AttachmentClaim[]>();
  /** The nodes to check next. Undefined means all nodes, as on a new leader or after a failed write. */
  #due: Set<NodeId> | undefined;
  /** Nodes with a claim that has not been granted. Another node may still release that attachment. */
  readonly #unserved = new Set<NodeId>();
  readonly reconciler: Reconciler;
  #unwatch: (() => void) | undefined;

  constructor(options: { store: ClusterStore; clock: Clock; log: Log }) {
    const { store, clock, log } = options;
    this.#store = store;
    this.reconciler = new Reconciler({
      name: 'attachments',
      run: () => this.#write(),
      retryMs,
      failed(error) {
        if (isEnxameError(error) && error.code === 'not-found') return;
        log('warn', 'cannot store network attachments; retrying', { error });
      },
      nowMs: clock.nowMs,
    });
  }

  /** Called when this manager becomes the leader. */
  start(): void {
    this.#due = undefined;
    this.#unwatch = this.#store.watch(({ changes }) => {
      for (const change of changes)
        for (const nodeId of this.#concernedBy(change))
          this.#lookAt(nodeId, 'node, network or service changed');
    });
    this.reconciler.start();
  }

  stop(): void {
    this.#unwatch?.();
    this.#claims.clear();
    this.#unserved.clear();
    void this.reconciler.stop();
  }

  /** Replaces all claims of a node. */
  set(nodeId: NodeId, claims: readonly AttachmentClaim[]): void {
    this.#claims.set(nodeId, claims);
    this.#lookAt(nodeId, 'node claims');
  }

  /** Called when the node's session ends. Its containers may still be running. */
  delete(nodeId: NodeId): void {
    this.#claims.delete(nodeId);
    this.#unserved.delete(nodeId);
    this.#due?.add(nodeId);
  }

  #lookAt(nodeId: NodeId, cause: string): void {
    this.#due?.add(nodeId);
    this.reconciler.kick(cause);
  }

  /**
   * Returns the nodes that a change affects. Attachments are deleted with their node or network, and a deleted one may
   * be claimed by another node.
   */
  #concernedBy({ table, id, before, after }: AppliedChange): Iterable<NodeId> {
    if (table === 'nodes') return before?.status.state === after?.status.state ? [] : [id];
    // A service's names take precedence over those of containers, and become available again when it is removed.
    if (table === 'services')
      return before?.revisionId === after?.revisionId
        ? []
        : [before, after].flatMap((each) => this.#neighborsOf(each));
    if (after !== undefined) return [];
    if (table === 'networks')
      return this.#store
        .view()
        .attachmentsOfNetwork(id)
        .map(({ nodeId }) => nodeId);
    return table === 'attachments' ? this.#unserved : [];
  }

  /** Nodes with containers on the networks of a service. */
  #neighborsOf(service: Readonly<Service> | undefined): NodeId[] {
    const view = this.#store.view();
    return (service?.spec.TaskTemplate.Networks ?? []).flatMap(({ Target = '' }) => {
      const network = view.networks.get(Target) ?? view.networkByName(Target);
      return network === undefined ? [] : view.attachmentsOfNetwork(network.id).map(({ nodeId }) => nodeId);
    });
  }

  async #write(): Promise<void> {
    const view = this.#store.view();
    const only = this.#due && [...new Set([...this.#due, ...this.#unserved])];
    this.#due = new Set();
    this.#unserved.clear();
    for (const nodeId of only ?? this.#claims.keys()) {
      const isServed = ({ id }: AttachmentClaim): boolean => view.attachments.get(id)?.nodeId === nodeId;
      if (this.#claims.get(nodeId)?.every(isServed) === false) this.#unserved.add(nodeId);
    }
    const changes = planAttachments(view, this.#claims, only);
    try {
      if (changes.length > 0) await this.#store.propose(changes);
    } catch (error) {
      this.#due = undefined;
      throw error;
    }
  }
}
