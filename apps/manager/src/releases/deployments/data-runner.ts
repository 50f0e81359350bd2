/**
 * Carries out the data steps of deployments on the leader. A node works only while the leader's request is open, so a
 * new leader begins the step again, from what the deployment's row says.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { Log } from '#libs/log';
import { describeError, errorCodeOf, type ClusterStore, type ClusterView, type IdSource } from '#libs/model';
import { operationOn, volumeLocks } from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import { VolumeLocks, type HeldLock } from '../../data/volumes/volume-locks.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { withRetries } from './data-retries.js';
import type { DataRun, DataWrite } from './data-run.js';
import { finishCommand, planHalfRestored } from './data-undo.js';
import { deployments, type DataStep, type Deployment } from './deployment-table.js';
import { ChangedSnapshotError, restoreSnapshot } from './restore-snapshot.js';
import { takeSnapshot } from './take-snapshot.js';

const retryMs = 200;
const textLengthMax = 2_000;

const isDue = (row: Readonly<Deployment> | undefined): row is Readonly<Deployment> =>
  row?.state === 'running' && row.data?.state === 'running' && row.cancel === undefined;

@Injectable()
export class DataRunner extends LeaderLoop {
  /** By the deployment's ID. */
  readonly #running = new Map<string, AbortController>();
  /** The holders of the previous leader's locks. Those are deleted, because waiting would keep the services stopped. */
  #formerHolders: string[] = [];

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(VolumeLocks) private readonly locks: VolumeLocks,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'deployment data',
      failure: 'cannot start a snapshot or its restore',
      runsAfter: ({ table }) => table === deployments.name,
    });
  }

  protected override begin(): (() => void)[] {
    this.#formerHolders = [...volumeLocks.rows(this.store.view()).all()].flatMap(({ operation, holderId }) =>
      operation === 'snapshot' || operation === 'undo' ? holderId : [],
    );
    return [() => this.#running.forEach((controller) => controller.abort())];
  }

  protected async run(): Promise<void> {
    const left = [...volumeLocks.rows(this.store.view()).all()].filter(({ holderId }) =>
      this.#formerHolders.includes(holderId),
    );
    if (left.length > 0)
      await this.store.propose(left.map(({ id, version }) => volumeLocks.delete(id, version)));
    const rows = deployments.rows(this.store.view());
    for (const [id, controller] of this.#running) if (!isDue(rows.get(id))) controller.abort();
    for (const row of rows.all()) {
      if (!isDue(row) || this.#running.has(row.id)) continue;
      const controller = new AbortController();
      this.#running.set(row.id, controller);
      void this.#execute(row, controller.signal).finally(() => {
        this.#running.delete(row.id);
        this.reconciler.kick('a data step ended');
      });
    }
  }

  async #execute(deployment: Readonly<Deployment>, signal: AbortSignal): Promise<void> {
    const run = this.#runOf(deployment, signal);
    const { action, volumes: parts } = deployment.data!;
    const operation = action === 'snapshot' ? action : 'undo';
    const volumes = parts.map(({ name }) => name);
    const isLocked = (): boolean => volumes.some((name) => operationOn(this.store.view(), name));
    let hasBegun = false;
    const work = (lock: HeldLock): Promise<void> => {
      hasBegun = true;
      const attempt = operation === 'snapshot' ? takeSnapshot : restoreSnapshot;
      return withRetries(run, lock.signal, () => attempt(run, lock));
    };
    try {
      if (isLocked())
        await run.write(() => ({ data: { text: 'waiting for another operation on the volumes' } }));
      await this.locks.hold({ volumes, operation, signal, waitsForBackup: true }, work);
    } catch (error) {
      // A move took the lock first, or the managers are out of touch. The next run waits for that.
      if (!hasBegun && (isLocked() || errorCodeOf(error) === 'unavailable')) return sleep(retryMs);
      await this.#fail(run, error, signal);
    }
  }

  async #fail(run: DataRun, error: unknown, signal: AbortSignal): Promise<void> {
    const plan = (view: ClusterView, row: Readonly<Deployment>): DataWrite => {
      const marks = planHalfRestored(view, row);
      const verb = row.data!.action === 'snapshot' ? 'take' : 'restore';
      const result =
        marks.length === 0
          ? row.data!.isStopping
            ? 'No data was changed. The services that were stopped start again in the same version.'
            : 'No service and no data was changed.'
          : `The data may be partly restored, so the tasks that mount it stay stopped. To finish, run: ${finishCommand(row)}`;
      const isFull = errorCodeOf(error) === 'resource-exhausted';
      const text = `cannot ${verb} the snapshot: ${describeError(error)}`;
      return {
        data: { state: 'failed', text: text.slice(0, textLengthMax) },
        notes: [
          result,
          ...(verb === 'restore' && marks.length === 0 && !(error instanceof ChangedSnapshotError)
            ? [`${isFull ? 'Free that space, and then' : 'To try again,'} run: ${finishCommand(row)}`]
            : []),
        ],
        changes: marks,
      };
    };
    while (!signal.aborted && isDue(run.read()))
      await run.write(plan).catch((cause: unknown) => {
        if (!signal.aborted)
          this.log('warn', "cannot store the failure of a deployment's data step", { error: cause });
        return sleep(retryMs);
      });
  }

  #runOf({ id }: Readonly<Deployment>, signal: AbortSignal): DataRun {
    const { store, nodes, clock, newId } = this;
    const read = (): Readonly<Deployment> => deployments.rows(store.view()).get(id)!;
    const plan: DataRun['plan'] = (progress) => {
      signal.throwIfAborted();
      const row = read();
      if (!isDue(row)) throw new Error('the deployment was cancelled');
      const { data, notes = [], changes = [] } = progress(store.view(), row);
      const step: DataStep = { ...row.data!, ...data };
      return [...changes, deployments.patch(row, { data: step, notes: [...row.notes, ...notes] })];
    };
    const write: DataRun['write'] = (progress) => proposeInSequence(store, () => plan(progress));
    return { view: () => store.view(), nodes, clock, newId, read, write, plan };
  }
}
