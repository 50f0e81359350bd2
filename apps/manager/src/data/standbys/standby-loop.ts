/** Keeps the standbys up to date and carries out promotions, on the leader. A new leader starts every unfinished job again. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { Log } from '#libs/log';
import type { ClusterStore, IdSource } from '#libs/model';
import {
  labelledServices,
  leases,
  lostVolumes,
  promotions,
  standbys,
  volumeHomes,
  volumeLocks,
} from '#libs/orchestrator';
import {
  clockToken,
  idSourceToken,
  leaderStoreToken,
  leaseWaitToken,
  leavingToken,
  logToken,
  type IsLeaving,
  type LeaseWait,
} from '../../api/edge/providers.js';
import { steadyClock } from '../../cluster/sessions/index.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { NodeVolumes } from '../volumes/node-volumes.js';
import { VolumeLocks } from '../volumes/volume-locks.js';
import { CopyAges } from './copy-ages.js';
import { CopyChecker } from './copy-checker.js';
import { StandbyImages } from './image-pulls.js';
import { mayGoOn, planStandbys, type Job } from './plan-standbys.js';
import { SealLifter } from './seal-lifter.js';
import { StandbyJobs } from './standby-jobs.js';

const tables: readonly string[] = [
  'nodes',
  'services',
  ...[standbys, promotions, leases, volumeHomes, volumeLocks, lostVolumes].map(({ name }) => name),
];
/** Tasks change too often to plan after each change, and their faults and reservations are not urgent. */
const everyMs = 2_000;
const restMs = 20;
const retryMs = 1_000;

@Injectable()
export class StandbyLoop extends LeaderLoop {
  readonly #seals: SealLifter;
  readonly #copies: CopyChecker;
  readonly #images: StandbyImages;

  readonly #jobs: StandbyJobs;
  /** By standby. An aborted job stays until it has ended. */
  readonly #running = new Map<string, { job: Job; controller: AbortController }>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(logToken) private readonly log: Log,
    @Inject(leavingToken) isLeaving: IsLeaving,
    @Inject(leaseWaitToken) remainingMs: LeaseWait,
    @Inject(NodeVolumes) nodes: NodeVolumes,
    @Inject(VolumeLocks) locks: VolumeLocks,
    @Inject(CopyAges) private readonly ages: CopyAges,
  ) {
    super({
      store,
      clock,
      log,
      name: 'standbys',
      failure: 'cannot plan the standbys of volumes',
      everyMs,
      retryMs: { first: 100, max: 10_000 },
      runsAfter: ({ table }) => tables.includes(table),
    });
    this.#seals = new SealLifter(nodes);
    this.#copies = new CopyChecker({ store, nodes, clock, steadyClock });

    this.#images = new StandbyImages({ store, nodes, steadyClock });
    this.#jobs = new StandbyJobs({
      store,
      nodes,
      locks,
      isLeaving,
      remainingMs,
      sleep: (ms, signal) => sleep(ms, undefined, { signal }),
      clock,
      steadyClock,
      ages,
      newId,
    });
  }

  protected override begin(): (() => void)[] {
    this.ages.beginLeading();
    return [() => this.#running.forEach(({ controller }) => controller.abort())];
  }

  protected override isIdle(): boolean {
    const view = this.store.view();
    return (
      [standbys, leases, promotions].every((table) => table.rows(view).size === 0) &&
      labelledServices(view.services).length === 0
    );
  }

  protected async run(): Promise<number | void> {
    const { store, clock, newId } = this;
    const corrections = this.ages.corrections(store.view());
    if (corrections.length > 0) return void (await store.propose(corrections));
    const nowMs = clock.nowMs();
    const { changes, jobs } = planStandbys({ view: store.view(), nowMs, newId });
    if (changes.length > 0) return void (await store.propose(changes));
    const wanted = new Map(jobs.map((job) => [job.standbyId, job]));
    for (const [id, { job, controller }] of this.#running)
      if (!mayGoOn(job, wanted.get(id))) controller.abort();
    void this.#seals.lift(store.view());
    void this.#copies.check();

    void this.#images.keep(jobs);
    const waiting = jobs.filter(({ standbyId }) => !this.#running.has(standbyId));
    for (const job of waiting) if (this.#jobs.isDue(job)) void this.#start(job);
    const later = waiting.flatMap(({ dueAtMs }) => (dueAtMs > nowMs ? dueAtMs : []));
    this.wakeAt(later.length === 0 ? undefined : Math.min(...later));
    return restMs;
  }

  async #start(job: Job): Promise<void> {
    const controller = new AbortController();
    this.#running.set(job.standbyId, { job, controller });
    await this.#jobs.run(job, controller.signal).catch((error: unknown) => {
      if (!controller.signal.aborted) this.log('warn', 'cannot record the failure of a standby', { error });
      return sleep(retryMs);
    });
    this.#running.delete(job.standbyId);
    this.reconciler.kick('a job has ended');
  }
}
