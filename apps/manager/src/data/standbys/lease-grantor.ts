/** Renews the nodes' leases while this manager leads. It starts before NestJS, like the sessions that carry the renewals. */
import { Grants, type LeaseItem, type Renewal } from '#libs/leases';
import { EnxameError, type ClusterStore, type ClusterView, type NodeId } from '#libs/model';
import {
  backupRecords,
  leases,
  replacedVolumesOf,
  standbys,
  volumeLocations,
  volumeLocks,
  type Lease,
} from '#libs/orchestrator';
import type { RaftNode } from '#libs/raft';
import type { ItemKind } from '../../cluster/sessions/item-kinds.js';
import type { Clock } from '../../timing/clock.js';
import { ExtensionTimes } from './extension-times.js';
import { isNeeded } from './failover-rules.js';
import { remainingMsOf } from './lease-endings.js';
import { answerRenewal } from './lease-renewals.js';

interface GrantorOptions {
  /** The leader's store. */
  store: ClusterStore;
  raft: Pick<RaftNode, 'readIndex'> & { status(): { role: string; term: number } };
  clock: Clock;
  steadyClock: Clock;
}

/** A change in one of these may rule a failover out. */
const decidingTables = new Set([
  'nodes',
  'services',
  standbys.name,
  volumeLocations.name,
  volumeLocks.name,
  backupRecords.name,
]);

function isCopyReplaced(view: ClusterView, { standbyId }: Readonly<Lease>): boolean {
  const copy = standbys.rows(view).get(standbyId)?.copy;
  return copy !== undefined && replacedVolumesOf(view, copy).length > 0;
}

export const offeredLeases: ItemKind = {
  kind: 'volume-failover/lease',
  ids: (view) => Array.from(leases.rows(view).all(), ({ id }) => id),
  build(view, id): LeaseItem | undefined {
    const lease = leases.rows(view).get(id);
    // Ignore the copy's age here, because it changes without a write. The regular renewals check it.
    const isSpare = lease !== undefined && (!isNeeded(view, lease, 0) || isCopyReplaced(view, lease));
    return (
      lease && { kind: 'volume-failover/lease', id, nodeId: lease.holderId, ...(isSpare && { isSpare }) }
    );
  },
  onChange({ table, id }, view, rebuild) {
    if (table === leases.name) rebuild(id);
    else if (decidingTables.has(table) || (table === 'tasks' && volumeLocks.rows(view).size > 0))
      for (const lease of leases.rows(view).all()) rebuild(lease.id);
  },
  audience: () => true,
};

export class LeaseGrantor {
  readonly #options: GrantorOptions;
  readonly #extensions = new ExtensionTimes();
  #leading: { term: number; grants: Grants } | undefined;

  constructor(options: GrantorOptions) {
    this.#options = options;
    options.store.watch((event) => this.#extensions.observe(event, options.steadyClock.nowMs()));
  }

  start(term: number): void {
    const { store, steadyClock } = this.#options;
    const grants = new Grants(steadyClock.nowMs(), (id) => this.#extensions.of(store.view(), id));
    this.#leading = { term, grants };
  }

  stop(): void {
    this.#leading = undefined;
  }

  remainingMs(lease: Readonly<Lease>): number {
    const nowMs = this.#options.steadyClock.nowMs();
    return this.#leading === undefined ? Infinity : remainingMsOf(this.#leading.grants, lease, nowMs);
  }

  /** Takes a `Renewal` and returns a `RenewalAnswer`, both as JSON. */
  async answer(nodeId: NodeId, body: Buffer): Promise<Buffer> {
    const { store, raft, clock, steadyClock } = this.#options;
    const { held, volumes, isLong } = JSON.parse(body.toString()) as Renewal;
    const renewal = { held: held.map(String), volumes: volumes.map(String), isLong: isLong === true };
    await raft.readIndex();
    // A deposed leader gets its read index from the next one, which would not wait for this grant.
    const { role, term } = raft.status();
    if (role !== 'leader' || term !== this.#leading?.term)
      throw new EnxameError('not-manager', 'this manager is not the leader');
    const { grants } = this.#leading;
    const { answer, changes, onceStored } = answerRenewal(store.view(), {
      nodeId,
      renewal,
      grants,
      nowMs: steadyClock.nowMs(),
      wallMs: clock.nowMs(),
    });
    if (changes.length > 0) {
      const stored = store.propose(changes);
      // The next renewal repeats the changes of an ordinary one.
      if (renewal.isLong) await stored;
      const isStored = stored.then(
        () => true,
        () => false,
      );
      if (onceStored !== undefined && (await isStored)) return Buffer.from(JSON.stringify(onceStored));
    }
    return Buffer.from(JSON.stringify(answer));
  }
}
