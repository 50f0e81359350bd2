/**
 * Runs one operation on a volume at a time, on any manager, in the order that `volume-queue.ts` defines. Holders keep
 * renewing their locks and their turns (places in the queue). The leader deletes those that are not renewed, so a crash
 * never leaves tasks stopped or the queue stuck.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { Log } from '#libs/log';
import {
  EnxameError,
  isEnxameError,
  type Change,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type NodeId,
} from '#libs/model';
import {
  hasTasksToStop,
  locationsOfVolume,
  operationOn,
  promotions,
  urgentPromotionOf,
  volumeLocks,
  volumeTurns,
  type NodeReference,
  type VolumeLock,
  type VolumeOperation,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import {
  clockToken,
  idSourceToken,
  leaderStoreToken,
  logToken,
  storeToken,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { Part } from '../transfers/commit.js';
import { busy, lastPlace, operationAhead } from './volume-queue.js';

const renewEveryMs = 10_000;
const abandonedAfterMs = 30_000;
/** A holder that has not made way for a failover by then was lost with the node. */
const makesWayMs = 2_000;
/** Enough for the nodes to connect to a new leader. */
const resumeWaitMs = 5_000;
const pollMs = 100;

export interface LockRequest {
  volumes: readonly string[];
  operation: VolumeOperation;
  signal: AbortSignal;
  /** Wait in the queue instead of failing. */
  waitsForBackup?: boolean;
  /** Set for an operation that has its own row in the queue. */
  turnId?: string;
  /** For work that another holder can continue. If that is expected after an abort, the lock stays for a moment. */
  resume?: { key: string; isExpected(): boolean } | undefined;
}

export interface HeldLock {
  /** Differs from that of every other holder. */
  id: string;
  /** Also aborts when the lock is lost, or must make way for a failover. */
  signal: AbortSignal;
  /** How far an earlier holder has got. */
  inherited: Pick<VolumeLock, 'stopsTasksOn' | 'spares' | 'lastRound'>;
  record(progress: Pick<VolumeLock, 'lastRound'>): Promise<void>;
  /**
   * Stops each volume's tasks on both nodes and on its stand-ins, until the lock is released. Calls `meanwhile` again and
   * again while it waits for them.
   */
  stopTasks(
    parts: readonly Pick<Part, 'volume' | 'from' | 'to'>[],
    meanwhile?: () => Promise<void>,
    options?: Pick<VolumeLock, 'spares'>,
  ): Promise<void>;
  /** Stores the changes, unless the lock has been lost. */
  finish(plan: () => Change[]): Promise<void>;
}

/** Includes the stand-ins, where an unpinned task that left a dead node would otherwise keep writing. */
function nodesToStop(
  view: ClusterView,
  { volume, from, to }: Pick<Part, 'volume' | 'from' | 'to'>,
): NodeId[] {
  const standIns = locationsOfVolume(view, volume).flatMap(({ standIn }) => standIn?.id ?? []);
  return [...new Set([from.id, to.id, ...standIns])];
}

/**
 * A backup or an export only reads, and may take hours or wait for ever for a lost node. So a failover goes first.
 * An import, or a restore from a backup, makes way for a shutdown's handover until it begins to replace the data.
 */
function promotionBefore(
  view: ClusterView,
  { operation, volumes, turnId }: Pick<LockRequest, 'operation' | 'volumes' | 'turnId'>,
): ReturnType<typeof urgentPromotionOf> {
  const urgent = urgentPromotionOf(view, volumes);
  const isStaging =
    (operation === 'import' || (operation === 'restore' && turnId !== undefined)) &&
    !volumes.some((name) => volumeLocks.rows(view).get(name)?.stopsTasksOn);
  return ['backup', 'export'].includes(operation) || (isStaging && urgent?.cause !== 'failover')
    ? urgent
    : undefined;
}

@Injectable()
export class VolumeLocks {
  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,

    @Inject(idSourceToken) private readonly newId: IdSource,
  ) {}

  /** Runs `work` with the volumes locked. Unless the request waits, throws `conflict` if another operation is ahead. */
  async hold<T>(request: LockRequest, work: (lock: HeldLock) => Promise<T>): Promise<T> {
    const { operation } = request;
    const volumes = [...new Set(request.volumes)];
    const holderId: string = this.newId();
    const own = (): Readonly<VolumeLock>[] =>
      volumes
        .flatMap((id) => volumeLocks.rows(this.store.view()).get(id) ?? [])
        .filter((row) => row.holderId === holderId);
    // A failure is harmless: the next renewal follows, or the leader deletes the rows.
    const change = async (plan: (row: Readonly<VolumeLock>) => Change): Promise<void> => {
      if (own().length > 0) await proposeInSequence(this.store, () => own().map(plan)).catch(() => undefined);
    };
    if (!(request.resume && (await this.#takeOver(volumes, request.resume.key, holderId))))
      await this.#takeInTurn({ ...request, volumes }, holderId);
    const lost = new AbortController();
    const signal = AbortSignal.any([request.signal, lost.signal]);
    const check = (): void => {
      if (own().length < volumes.length)
        lost.abort(
          new EnxameError(
            'unavailable',
            `the ${operation} was given up, because its manager lost contact with the leader`,
          ),
        );
    };
    const makeWay = (): void => {
      const urgent = promotionBefore(this.store.view(), request);
      if (urgent)
        lost.abort(
          new EnxameError(
            'unavailable',
            `the ${operation} was given up, because the standby must take over from ${urgent.from.hostname}`,
          ),
        );
    };
    const unwatch = this.store.watch(() => (check(), makeWay()));
    makeWay();
    const renewal = setInterval(
      () => void change((row) => volumeLocks.patch(row, { renewals: row.renewals + 1 })),
      renewEveryMs,
    );
    try {
      // Another manager may have started a move just before the rows were stored.
      const moved = volumes.find((name) => operationOn(this.store.view(), name) === 'move');
      if (moved !== undefined && operation !== 'move') throw busy({ volume: moved, operation: 'move' });
      const write = (
        fieldsOf: (volume: string) => HeldLock['inherited'],
        plan = (): Change[] => [],
      ): Promise<void> =>
        proposeInSequence(this.store, () => {
          if (own().length < volumes.length)
            throw new EnxameError('conflict', 'the volumes are no longer locked');
          return [...own().map((row) => volumeLocks.patch(row, fieldsOf(row.id))), ...plan()];
        });
      const stopTasks: HeldLock['stopTasks'] = async (parts, meanwhile, { spares } = {}) => {
        const stops = new Map(parts.map((part) => [part.volume, nodesToStop(this.store.view(), part)]));
        await write((volume) => (stops.has(volume) ? { stopsTasksOn: stops.get(volume), spares } : {}));
        while ([...stops].some(([volume, nodeIds]) => this.#hasTasksToStop(volume, nodeIds))) {
          await meanwhile?.();
          await sleep(pollMs, undefined, { signal });
        }
      };
      return await work({
        id: holderId,
        signal,
        inherited: own()[0] ?? {},
        record: (progress) => write(() => progress),
        stopTasks,
        finish: (plan) => write(() => ({}), plan),
      });
    } catch (error) {
      throw lost.signal.aborted ? lost.signal.reason : error;
    } finally {
      clearInterval(renewal);
      unwatch();
      const release = (): Promise<void> => change(({ id, version }) => volumeLocks.delete(id, version));
      if (request.signal.aborted && own()[0]?.stopsTasksOn && request.resume?.isExpected())
        setTimeout(() => void release(), resumeWaitMs).unref();
      else await release();
    }
  }

  async #takeOver(volumes: readonly string[], key: string, holderId: string): Promise<boolean> {
    const rows = [...volumeLocks.rows(this.store.view()).all()].filter(({ resumeKey }) => resumeKey === key);
    if (rows.length !== volumes.length || !rows.every(({ id }) => volumes.includes(id))) return false;
    return this.store.propose(rows.map((row) => volumeLocks.patch(row, { holderId }))).then(
      () => true,
      () => false,
    );
  }

  async #takeInTurn(request: LockRequest, holderId: string): Promise<void> {
    const { volumes, operation, signal, resume, turnId = holderId } = request;
    const ahead = (): ReturnType<typeof operationAhead> => operationAhead(this.store.view(), volumes, turnId);
    const leaveQueue = (): Change[] =>
      volumeTurns.rows(this.store.view()).get(holderId) ? [volumeTurns.delete(holderId)] : [];
    try {
      for (;;) {
        const other = ahead();
        if (other === undefined) {
          const fields = { operation, holderId, renewals: 0, ...(resume && { resumeKey: resume.key }) };
          const locks = volumes.map((id) => volumeLocks.put({ id, ...fields }));
          try {
            return void (await this.store.propose([...locks, ...leaveQueue()]));
          } catch (error) {
            // A conflict means that another manager was faster.
            if (!isEnxameError(error) || error.code !== 'conflict' || ahead() === undefined) throw error;
            continue;
          }
        }
        if (!request.waitsForBackup) throw busy(other);
        // A failure is harmless: at worst, the request goes to the end of the queue.
        await this.#keepTurn(request, holderId).catch(() => undefined);
        const renewAtMs = performance.now() + renewEveryMs;
        do await sleep(pollMs, undefined, { signal });
        while (ahead() !== undefined && performance.now() < renewAtMs);
      }
    } catch (error) {
      if (leaveQueue().length > 0) await this.store.propose(leaveQueue()).catch(() => undefined);
      throw error;
    }
  }

  /** Stores the request's turn, or renews it. */
  #keepTurn({ volumes, operation }: LockRequest, id: string): Promise<unknown> {
    const view = this.store.view();
    const turn = volumeTurns.rows(view).get(id);
    return this.store.propose([
      turn === undefined
        ? volumeTurns.put({ id, volumes: [...volumes], operation, place: lastPlace(view), renewals: 0 })
        : volumeTurns.patch(turn, { renewals: turn.renewals + 1 }),
    ]);
  }

  #hasTasksToStop(volume: string, nodeIds: NodeReference['id'][]): boolean {
    const view = this.store.view();
    return nodeIds
      .filter((id) => (view.nodes.get(id)?.status.state ?? 'down') !== 'down')
      .some((id) => hasTasksToStop(view, volume, id));
  }
}

/**
 * Deletes locks and turns that are no longer renewed, except the turns of moves, which need no renewal. Uses only the
 * leader's own clock, because the clocks of managers may differ.
 */
@Injectable()
export class AbandonedLocks extends LeaderLoop {
  /** When each row expires, keyed by its ID and version. */
  #expiries = new Map<string, number>();
  /** The holders of an earlier leader's promotions. They ended with its term, and may have stopped a database. */
  #orphans: string[] = [];

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'volume locks',
      failure: 'cannot release the lock of a volume',
      runsAfter: ({ table }) =>
        table === volumeLocks.name || table === volumeTurns.name || table === promotions.name,
    });
  }

  protected override begin(): (() => void)[] {
    this.#orphans = [...volumeLocks.rows(this.store.view()).all()].flatMap(({ operation, holderId }) =>
      operation === 'promotion' ? holderId : [],
    );
    return [() => this.#expiries.clear()];
  }

  protected async run(): Promise<void> {
    const nowMs = this.clock.nowMs();
    const known = this.#expiries;
    this.#expiries = new Map();
    const changes: Change[] = [];
    const view = this.store.view();
    const rows = [
      ...[...volumeLocks.rows(view).all()].map((row) => [volumeLocks, row] as const),
      ...[...volumeTurns.rows(view).all()]
        .filter(({ move }) => !move)
        .map((row) => [volumeTurns, row] as const),
    ];
    for (const [table, row] of rows) {
      const { id, version, operation } = row;
      const isInTheWay =
        'holderId' in row &&
        (this.#orphans.includes(row.holderId) || promotionBefore(view, { operation, volumes: [id] }));
      const waitMs = 'resumeKey' in row ? resumeWaitMs : makesWayMs;
      const atMs = Math.min(
        known.get(`${id} ${version}`) ?? Infinity,
        nowMs + (isInTheWay ? waitMs : abandonedAfterMs),
      );
      this.#expiries.set(`${id} ${version}`, atMs);
      if (atMs <= nowMs) changes.push(table.delete(id, version));
    }
    if (changes.length > 0) await this.store.propose(changes);
    else this.wakeAt(this.#expiries.size === 0 ? undefined : Math.min(...this.#expiries.values()));
  }
}
