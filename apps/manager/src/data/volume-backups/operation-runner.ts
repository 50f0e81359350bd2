/**
 * Executes backups, drills and restores on the leader. A node works on a job only while the leader's request is open,
 * so a job ends with the leader's term, and the new leader starts it again.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import { untilAborted } from '#libs/concurrency';
import type { Log } from '#libs/log';
import {
  describeError,
  errorCodeOf,
  faultOf,
  isEarlierCopy,
  ownBackups,
  settingsOf,
  type ClusterStore,
  type ClusterView,
} from '#libs/model';
import { dataNodesOf, referenceOf, volumeLocks, type Knowledge } from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { catchUpState, requestStateBackup } from '../backup/catch-up.js';
import { repositoryNameOf, repositoryRecordOf } from '../backup/repository-records.js';
import { fingerprintOf } from '../backup/state-schedule.js';
import { requireTarget, targetOf } from '../backup/target-table.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { VolumeLocks, type HeldLock } from '../volumes/volume-locks.js';
import { operationAhead } from '../volumes/volume-queue.js';
import { refusal } from './backup-sources.js';
import { afterInspection, afterListing, beforeBackup, type Listed } from './doubts.js';
import { planDrillResult } from './drill-results.js';
import { firstUsedAtMs } from './first-backup.js';
import { NodeJobs } from './node-jobs.js';
import { howToFinish, planEnd, planStart, startable, type Run } from './operation-rules.js';
import { chooseNode } from './restore-rules.js';
import { restoreVolumes } from './restore-volumes.js';
import {
  activeOperations,
  backupOperations,
  changeRecord,
  isActive,
  recordOf,
  touchedBy,
  type BackupOperation,
} from './tables.js';
import { readTarget, storeListing } from './target-survey.js';

const retryMs = 1_000;
/** How long a client can read the result of an operation. */
const resultLifeMs = 3_600_000;
const errorLengthMax = 4_000;

type Operation = Readonly<BackupOperation>;

@Injectable()
export class OperationRunner extends LeaderLoop {
  readonly #running = new Map<Operation, AbortController>();
  /** The holders of the locks that the previous leader has left for its backups. */
  #formerHolders: string[] = [];

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeJobs) private readonly jobs: NodeJobs,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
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
    this.#formerHolders = [...volumeLocks.rows(this.store.view()).all()].flatMap(({ operation, holderId }) =>
      operation === 'backup' ? holderId : [],
    );
    return [() => this.#running.forEach((controller) => controller.abort())];
  }

  protected async run(): Promise<void> {
    const left = [...volumeLocks.rows(this.store.view()).all()].filter(({ holderId }) =>
      this.#formerHolders.includes(holderId),
    );
    if (left.length > 0)
      await this.store.propose(left.map(({ id, version }) => volumeLocks.delete(id, version)));
    const view = this.store.view();
    const rows = backupOperations.rows(view);
    for (const [{ id }, controller] of this.#running) if (!isActive(rows.get(id))) controller.abort();
    for (const operation of startable(view, [...this.#running.keys()])) {
      const controller = new AbortController();
      this.#running.set(operation, controller);
      void this.#execute(operation, controller.signal).finally(() => {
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

  async #execute(operation: Operation, signal: AbortSignal): Promise<void> {
    const { kind, volumes, restore } = operation;
    const startedAtMs = this.clock.nowMs();
    const run = this.#runOf(operation, startedAtMs, signal);
    const touched = touchedBy(operation);
    let isQueued = false;
    try {
      // Do not repeat an interrupted swap. The service may have run on the restored data since, and would lose its
      // writes.
      if (restore !== undefined && operation.state === 'swapping') {
        await this.jobs.discard(restore.node, touched);
        throw refusal(
          'the leader changed while the restored data was being swapped in. Check which data the service has, or restore again',
        );
      }
      const request = {
        volumes: touched,
        operation: restore ? 'restore' : 'backup',
        turnId: operation.id,
        signal,
      } as const;
      isQueued = true;
      await this.locks.hold(request, async (lock) => {
        isQueued = false;
        if (restore !== undefined)
          await restoreVolumes(
            { store: this.store, jobs: this.jobs, nodes: this.nodes, clock: this.clock, log: this.log },
            restore,
            lock,
            run,
          );
        else if (kind === 'drill') await this.#drill(operation, lock, run);
        else await this.#backUp(operation, startedAtMs, lock, run);
      });
    } catch (error) {
      // A move or an import took the lock first. The operation keeps its place in the queue.
      if (isQueued && operationAhead(this.store.view(), touched, operation.id) !== undefined) return;
      if (!signal.aborted) this.log('warn', `a volume ${kind} failed`, { volumes: volumes.join(), error });
      await run.end({
        error: describeError(error).slice(0, errorLengthMax) + howToFinish(this.store.view(), operation),
        errorCode: errorCodeOf(error),
        isBadBackup: faultOf(error)?.kind === 'bad-backup',
      });
    }
  }

  async #drill(operation: Operation, { signal }: HeldLock, run: Run): Promise<void> {
    await run.write(planStart);
    const node = chooseNode(this.store.view(), operation.volumes);
    // List the backups first, so that if the latest has vanished, the result is not credited to it.
    for (const volume of operation.volumes) {
      const before = this.store.view();
      const listed = await readTarget(this.jobs, before, volume, node);
      if ('error' in listed || (listed.backups.length === 0 && !recordOf(before, volume))) continue;
      await storeListing(this.store, before, volume, listed, this.clock.nowMs());
    }
    await run.end({ drill: await this.jobs.drill(this.store.view(), operation, signal) });
  }

  async #backUp(operation: Operation, startedAtMs: number, { signal }: HeldLock, run: Run): Promise<void> {
    await run.write((_view, current) => [
      backupOperations.patch(current, { state: 'running', backups: undefined }),
    ]);
    const listings = new Map<string, Listed>();
    for (const volume of operation.volumes)
      listings.set(volume, await this.#examine(operation, volume, signal, run));
    // Read before the start is stored, because that marks the repositories as possibly locked.
    const view = this.store.view();
    await run.write(planStart);
    const backups = await this.jobs.backUp(view, operation, startedAtMs, signal, listings);
    if (operation.isManual) {
      // The state's backup may have to upload images, so tell the client what it is waiting for.
      await run
        .write((_view, current) => [backupOperations.patch(current, { backups })])
        .catch(() => undefined);
      await catchUpState(this.store, signal);
    }
    await run.end({ backups });
    // Back up the state too. Once the accepted backup has expired, only the state tells a restore that the smaller size is no loss.
    if (operation.accepts !== undefined) await requestStateBackup(this.store);
  }

  /**
   * Checks for signs of data loss before a backup, because the new backup would hide them, and its retention would make
   * the loss permanent. Returns what the target has.
   */
  async #examine(
    { isManual, service }: Operation,
    id: string,
    signal: AbortSignal,
    run: Run,
  ): Promise<Listed> {
    const before = this.store.view();
    const listed = await Promise.race([
      readTarget(this.jobs, before, id, dataNodesOf(before, id)[0]),
      untilAborted(signal),
    ]);
    if (!listed) throw signal.reason;
    const listedAtMs = this.clock.nowMs();
    const known = (view: ClusterView): Knowledge => ({
      ...recordOf(view, id),
      ...afterListing(recordOf(view, id), listed, listedAtMs),
    });
    const { lastBackup, doubt } = known(before);
    const reference = referenceOf(known(before));
    // A mistyped name must not leave a record behind.
    if (reference === undefined && recordOf(before, id) === undefined && service === undefined) return listed;
    // The node must measure the volume to answer, so it is not asked before every scheduled backup.
    const mayBeNew =
      isManual || doubt?.kind === 'replaced' || firstUsedAtMs(before, id) >= (lastBackup?.atMs ?? 0);
    const [node] = reference && mayBeNew ? dataNodesOf(before, id) : [];
    const [copy] = node ? await this.jobs.copiesOn(node, [id], signal).catch(() => []) : [];
    const own = 'error' in listed ? [] : ownBackups(listed.backups, listed.writer);
    const { restoredFrom } = repositoryRecordOf(before, repositoryNameOf(id)) ?? {};
    const isOwn =
      own.some(({ atMs, writer }) => atMs === reference?.atMs && writer !== undefined) &&
      !isEarlierCopy(copy?.createdAtMs, own, restoredFrom);
    await run.write((view) => {
      const target = requireTarget(view).address;
      if (target !== targetOf(before)?.address) throw refusal('the backup target has changed');
      const inspected = copy && afterInspection(known(view), copy, isOwn);
      const fields = afterListing(recordOf(view, id), listed, listedAtMs);
      const { command } = settingsOf(view.serviceByName(service ?? '')?.spec ?? {}).backup;
      const compared = beforeBackup(
        { ...known(view), ...inspected },
        command === undefined ? 'files' : 'command',
        listed,
      );
      return [changeRecord(view, { id, target, ...fields, ...inspected, ...compared })];
    });
    return listed;
  }

  #runOf({ id, kind, isManual }: Operation, startedAtMs: number, signal: AbortSignal): Run {
    const target = targetOf(this.store.view())?.address ?? '';
    const read = (): Operation | undefined => backupOperations.rows(this.store.view()).get(id);
    const isOurs = (): boolean => !signal.aborted && isActive(read());
    const write: Run['write'] = (plan) =>
      proposeInSequence(this.store, () => {
        if (!isOurs()) throw refusal('the operation was cancelled');
        return plan(this.store.view(), read()!);
      });
    const insist: Run['write'] = async (plan) => {
      while (isOurs())
        try {
          return await write(plan);
        } catch (error) {
          this.log('warn', 'cannot store the result of a volume operation', { error });
          await sleep(retryMs);
        }
    };
    const end: Run['end'] = async (outcome) => {
      const attempt = { target, startedAtMs, nowMs: this.clock.nowMs() };
      if (kind === 'drill') {
        const before = fingerprintOf(this.store.view());
        await insist((view, current) => planDrillResult(view, current, outcome, attempt));
        // Back up the state now, because only that tells `enxame restore --from` of a failed drill.
        if (isManual && fingerprintOf(this.store.view()) !== before)
          await catchUpState(this.store, signal).catch(() => undefined);
      }
      await insist((view, current) => planEnd(view, current, outcome, attempt));
    };
    return { signal, write, end };
  }
}
