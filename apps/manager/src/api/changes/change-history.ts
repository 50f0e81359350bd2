/** The latest changes of services, tasks, nodes and rollouts by Raft index, which is the same on every manager. */
import type { AppliedChange, ClusterStore, ClusterView, StoreEvent } from '#libs/model';
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { nextCall } from '../../timing/next-call.js';
import { storeToken } from '../edge/providers.js';
import { serviceOfTask, type Named } from '../routing/index.js';
import type { ChangeDto } from './changes.dto.js';

export const changesKeptMin = 10_000;

export interface KeptChange {
  change: ChangeDto;
  /** Determines who may see the change. If absent, everybody may. */
  service?: Named;
}

export interface KeptBatch {
  position: number;
  changes: KeptChange[];
}

@Injectable()
export class ChangeHistory implements OnModuleInit, OnModuleDestroy {
  readonly #waiting = new Set<() => void>();
  #batches: KeptBatch[] = [];
  #size = 0;
  /** Every change after this position is in `#batches`. */
  #completeSince = 0;
  /** The store after the last entry that this history saw. */
  #view: ClusterView;
  #unwatch: (() => void) | undefined;

  constructor(@Inject(storeToken) private readonly store: ClusterStore) {
    this.#view = store.view();
  }

  onModuleInit(): void {
    this.#restart(this.store.view());
    this.#unwatch = this.store.watch((event) => this.#add(event));
  }

  onModuleDestroy(): void {
    this.#unwatch?.();
  }

  /** Returns the changes after `since`. `batches` is absent if this history lacks some of them. */
  after(since: number): { position: number; batches?: KeptBatch[] } {
    const view = this.store.view();
    if (view.cluster !== this.#view.cluster) this.#restart(view);
    if (since < this.#completeSince || since > view.index) return { position: view.index };
    const first = this.#batches.findLastIndex(({ position }) => position <= since) + 1;
    return { position: view.index, batches: this.#batches.slice(first) };
  }

  /** Resolves at the next change, after `waitMs`, or when the signal aborts. */
  changed(waitMs: number, signal: AbortSignal): Promise<void> {
    return nextCall(this.#waiting, waitMs, signal);
  }

  #add({ index, changes: applied }: StoreEvent): void {
    const [before, view] = [this.#view, this.store.view()];
    this.#view = view;
    // A snapshot from the leader replaces the store without listing its changes. Detect that by comparing the cluster
    // object by reference, because a snapshot creates a new one.
    const own = applied.find(({ table }) => table === 'clusters');
    if ((own === undefined ? view.cluster : own.before) !== before.cluster) return this.#restart(view);
    const changes = applied.flatMap((change) => describe(change, change.after === undefined ? before : view));
    if (changes.length === 0) return;
    this.#batches.push({ position: index, changes });
    this.#size += changes.length;
    if (this.#size > 2 * changesKeptMin) this.#trim();
    for (const wake of this.#waiting) wake();
  }

  #trim(): void {
    let dropped = 0;
    for (const { position, changes } of this.#batches) {
      if (this.#size - changes.length < changesKeptMin) break;
      this.#size -= changes.length;
      this.#completeSince = position;
      dropped++;
    }
    this.#batches = this.#batches.slice(dropped);
  }

  #restart(view: ClusterView): void {
    this.#view = view;
    this.#batches = [];
    this.#size = 0;
    this.#completeSince = view.index;
    for (const wake of this.#waiting) wake();
  }
}

function describe(applied: AppliedChange, view: ClusterView): KeptChange[] {
  const action = applied.before === undefined ? 'create' : applied.after === undefined ? 'remove' : 'update';
  const { id } = applied;
  if (applied.table === 'nodes') {
    const node = (applied.after ?? applied.before)!;
    return [
      { change: { type: 'node', action, id, name: node.description.hostname, state: node.status.state } },
    ];
  }
  if (applied.table === 'tasks') {
    const task = (applied.after ?? applied.before)!;
    const { serviceId, nodeId, desiredState, status } = task;
    const service = serviceOfTask(view, task);
    const name = service.Name;
    return [
      {
        service,
        change: { type: 'task', action, id, name, state: status.state, desiredState, serviceId, nodeId },
      },
    ];
  }
  if (applied.table !== 'services') return [];
  const service = (applied.after ?? applied.before)!.spec;
  const changes: ChangeDto[] = [{ type: 'service', action, id, name: service.Name }];
  const [earlier, state] = [applied.before?.updateStatus?.state, applied.after?.updateStatus?.state];
  const message = applied.after?.updateStatus?.message;
  const percent = applied.after?.traffic?.percent;
  const hasAdvanced =
    message !== applied.before?.updateStatus?.message || percent !== applied.before?.traffic?.percent;
  if (state !== undefined && (state !== earlier || hasAdvanced))
    changes.push({
      type: 'rollout',
      action: earlier === undefined ? 'create' : 'update',
      id,
      name: service.Name,
      state,
      message,
      percent,
    });
  return changes.map((change) => ({ service, change }));
}
