/**
 * Carries out backups, drills and restores on the leader. A node works on a job only while the leader's request is open, so a job ends
 * with the leader's term, and the new leader starts it again.
 */
import type { Log } from '#libs/log';
import { describeError, type Change, type ClusterStore, type ClusterView } from '#libs/model';
import type { NodeReference } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { setTimeout as sleep } from 'node:timers/promises';
import { proposeInSequence } from '../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken } from '../api/edge/providers.js';
import { catchUpState } from '../backup/catch-up.js';
import { targetOf } from '../backup/target-table.js';
import type { Clock } from '../clock.js';
import { LeaderLoop } from '../leader-loop.js';
import { checkOnlyTasksUse } from '../volumes/move-rules.js';
import { VolumeLocks, type HeldLock, type Swap } from '../volumes/volume-locks.js';
import { refusal } from './backup-sources.js';
import { NodeJobs, type Copy } from './node-jobs.js';
import {
  howToFinish,
  planEnd,
  planStart,
  planSwap,
  planUnswapped,
  startable,
  type Outcome,
} from './operation-rules.js';
import {
  activeOperations,
  backupOperations,
  isActive,
  type BackupOperation,
  type RestorePlan,
} from './tables.js';

const retryMs = 1_000;
/** How long a client can read the result of an operation. */
const resultLifeMs = 3_600_000;
const errorLengthMax = 4_000;

type Operation = Readonly<BackupOperation>;

interface Run {
  signal: AbortSignal;
  /** Throws once the operation has been cancelled. */
  write(plan: (view: ClusterView, current: Operation) => Change[]): Promise<void>;
  end(outcome: Outcome): Promise<void>;
}

@Injectable()
export class OperationRunner extends LeaderLoop {
  readonly #running = new Map<Operation, AbortController>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'volume backups',
      failure: 'cannot start a volume backup, drill or restore',
      runsAfter: ({ table }) => table === backupOperations.name,
    });
  }

  protected override begin(): (() => void)[] {
    return [
      () => {
        for (const controller of this.#running.values()) controller.abort();
      },
    ];
  }

  protected async run(): Promise<void> {
    const view = this.store.view();
    const rows = backupOperations.rows(view);
    for (const [{ id }, controller] of this.#running) if (!isActive(rows.get(id))) controller.abort();
    for (const operation of startable(view, [...this.#running.keys()])) {
      const controller = new AbortController();
      this.#running.set(operation, controller);
      void this.#carryOut(operation, controller.signal).finally(() => {
        this.#running.delete(operation);
        this.reconciler.kick('an operation ended');
      });
    }
    const nowMs = this.clock.nowMs();
    const isWaiting = activeOperations(view).length > this.#running.size;
    this.wakeAt(rows.size === 0 ? undefined : nowMs + (isWaiting ? retryMs : resultLifeMs));
    const expired = [...rows.all()].filter(({ endedAtMs = nowMs }) => nowMs - endedAtMs >= resultLifeMs);
    if (expired.length > 0) await this.store.propose(expired.map(({ id }) => backupOperations.delete(id)));
  }

  async #carryOut(operation: Operation, signal: AbortSignal): Promise<void> {
    const { kind, volumes, restore } = operation;
    // Read before the start is stored, because that marks the repositories as possibly locked.
    const view = this.store.view();
    const startedAtMs = this.clock.nowMs();
    const run = this.#runOf(operation, startedAtMs, signal);
    try {
      // The service may have run on the restored data since, and a second restore would discard its writes.
      if (restore !== undefined && operation.state === 'swapping') {
        await this.jobs.discard(
          restore.node,
          restore.backups.map(({ into }) => into),
        );
        throw refusal(
          'the leader changed while the restored data was being swapped in. Check which data the service has, or restore again',
        );
      }
      await run.write(planStart);
      if (restore !== undefined) await this.#restore(restore, run);
      else if (kind === 'drill') await run.end({ drill: await this.jobs.drill(view, operation, signal) });
      else {
        const backups = await this.jobs.backUp(view, operation, startedAtMs, signal);
        if (operation.isManual) await catchUpState(this.store, signal);
        await run.end({ backups });
      }
    } catch (error) {
      if (!signal.aborted) this.log('warn', `a volume ${kind} failed`, { volumes: volumes.join(), error });
      await run.end({
        error: describeError(error).slice(0, errorLengthMax) + howToFinish(this.store.view(), operation),
      });
    }
  }

  #runOf({ id }: Operation, startedAtMs: number, signal: AbortSignal): Run {
    const target = targetOf(this.store.view())?.address ?? '';
    const read = (): Operation | undefined => backupOperations.rows(this.store.view()).get(id);
    const isOurs = (): boolean => !signal.aborted && isActive(read());
    const write: Run['write'] = (plan) =>
      proposeInSequence(this.store, () => {
        if (!isOurs()) throw refusal('the operation was cancelled');
        return plan(this.store.view(), read()!);
      });
    const end: Run['end'] = async (outcome) => {
      const attempt = { target, startedAtMs, nowMs: this.clock.nowMs() };
      while (isOurs())
        await write((view, current) => planEnd(view, current, outcome, attempt)).catch((error: unknown) => {
          this.log('warn', 'cannot store the result of a volume operation', { error });
          return sleep(retryMs);
        });
    };
    return { signal, write, end };
  }

  /** No task is stopped until all volumes have been restored and verified. */
  #restore({ node, backups }: RestorePlan, run: Run): Promise<void> {
    const volumes = backups.map(({ into }) => into);
    return this.locks.hold({ volumes, operation: 'restore', signal: run.signal }, async (lock) => {
      try {
        await this.#replaceable(node, volumes, lock.signal);
        const staged: Swap[] = [];
        for (const backup of backups)
          staged.push({
            volume: backup.into,
            node,
            ...(await this.jobs.stage(this.store.view(), node, backup, lock.signal)),
          });
        await run.end({ replacedVolumes: await this.#swap(node, staged, lock, run) });
      } catch (error) {
        await this.jobs.discard(node, volumes);
        throw error;
      }
    });
  }

  async #replaceable(node: NodeReference, volumes: string[], signal: AbortSignal): Promise<Copy[]> {
    const copies = await this.jobs.copiesOn(node, volumes, signal);
    for (const copy of copies) checkOnlyTasksUse(node, copy);
    return copies;
  }

  /** Returns the new names of the replaced volumes. */
  async #swap(node: NodeReference, staged: Swap[], lock: HeldLock, { write }: Run): Promise<string[]> {
    const volumes = staged.map(({ volume }) => volume);
    // A container may have begun to use a volume during the download.
    const [first] = await this.#replaceable(node, volumes, lock.signal);
    const before = this.store.view();
    await write(planSwap);
    const replaced: (string | undefined)[] = [];
    try {
      for (const swap of staged) replaced.push((await lock.swapIn(swap)).replacedVolume);
      return replaced.flatMap((name) => name ?? []);
    } catch (error) {
      if (replaced.length > 0)
        throw refusal(
          `only ${volumes.slice(0, replaced.length).join(', ')} was restored: ${describeError(error)}`,
        );
      // The error may be a lost answer. Once the staged copies are gone, the node can tell for certain.
      await this.jobs.discard(node, volumes);
      const isUnchanged = await this.jobs.copiesOn(node, volumes.slice(0, 1), lock.signal).then(
        ([now]) => now?.moveId === first?.moveId,
        () => false,
      );
      if (isUnchanged && volumes.length > 1) await write((view) => planUnswapped(view, before, volumes));
      throw error;
    }
  }
}
