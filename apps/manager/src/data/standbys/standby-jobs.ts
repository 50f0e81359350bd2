/** Carries out the jobs of `plan-standbys.ts` on the nodes.  */
import { describeLoss, EnxameError, isWanted, type Change, type CopyAge } from '#libs/model';
import {
  abandonedVolumesOf,
  clearedByRound,
  discard,
  leases,
  patchFaults,
  promotions,
  referenceTo,
  standbyFaultsOf,
  standbys,
  type Lease,
  type Obstacle,
  type Standby,
  type StandbyFaults,
} from '#libs/orchestrator';
import { proposeInSequence } from '../../api/edge/in-sequence.js';
import { failOver, handOver } from '../transfers/promotions.js';
import { chooseNode } from './choose-node.js';
import { earlierRefusal } from './failed-arrivals.js';
import { FailedStops } from './failed-stops.js';
import type { JobDependencies } from './job-dependencies.js';
import { planFailure } from './job-failures.js';
import { keepIfLast } from './last-copies.js';
import { LeaseEndings, seemsStopped } from './lease-endings.js';
import { findLoss, isAnyReplaced, originalsOf } from './lost-originals.js';
import type { Job } from './plan-standbys.js';
import { confirmUnchanged, rowOf, sendRound, type Round } from './rounds.js';
import { findObstacle } from './start-obstacles.js';
import { groupsIn, planRegrouped } from './volume-groups.js';
import { sourceOf } from './volume-sources.js';
import { standbySteps } from './standby-steps.js';

type JobOf<Kind> = Extract<Job, { kind: Kind }>;
type NodeJob = Extract<Job, { from?: undefined; to: unknown }>;

const leaseCheckMs = 5_000;
const endCheckMs = 500;
const divergedCheckMs = 2_000;
const regroupRetryMs = 2_000;
const idleCheckMs = 60_000;
const gatherMs = 500;
export class StandbyJobs {
  readonly #deps: JobDependencies;
  /** By standby: when its node was last checked for obstacles, and for which versions of the services. */
  readonly #checks = new Map<string, { services: string; atMs: number }>();
  #gathering: { plans: (() => Change[])[]; written: Promise<void> } | undefined;

  readonly #endings = new LeaseEndings();
  readonly #stops = new FailedStops(() => this.#deps.steadyClock.nowMs());

  constructor(deps: JobDependencies) {
    this.#deps = deps;
  }

  isDue({ kind, standbyId, dueAtMs }: Job): boolean {
    return kind === 'check-age'
      ? !this.#deps.ages.isMeasured(standbyId)
      : dueAtMs <= this.#deps.clock.nowMs();
  }

  /** Stores the job's outcome, also if it is a failure. An aborted job stores nothing more. */
  async run(job: Job, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    try {
      await this.#execute(job, signal);
    } catch (error) {
      if (!signal.aborted)
        await this.#write(job, signal, (row) =>
          planFailure(store.view(), { job, row, nowMs: clock.nowMs() }, error),
        );
    }
  }

  #execute(job: Job, signal: AbortSignal): Promise<void> {
    switch (job.kind) {
      case 'place':
        return this.#place(job, signal);
      case 'round':
        return this.#refresh(job, signal);
      case 'handover':
        return handOver(this.#deps, job, this.#stops, signal);
      case 'failover':
        // If the node does not answer, the clocks decide alone.
        return this.#checkAge(job, signal)
          .catch(() => undefined)
          .then(() => failOver(this.#deps, job, signal));
      case 'take-over':
        return this.#takeOver(job, signal);
      case 'check-diverged':
        return this.#checkDiverged(job, signal).catch(() => this.#deps.sleep(divergedCheckMs, signal));
      case 'end-lease':
        return this.#endLease(job, signal).catch(() => this.#deps.sleep(endCheckMs, signal));
      case 'check-home':
        return this.#checkHome(job, signal);
      case 'check-age':
        return this.#checkAge(job, signal).catch(() => this.#deps.sleep(leaseCheckMs, signal));
      case 'regroup':
        return this.#regroup(job, signal).catch(() => this.#deps.sleep(regroupRetryMs, signal));
      case 'discard':
        return this.#discard(job, signal);
    }
  }

  async #place(job: JobOf<'place'>, signal: AbortSignal): Promise<void> {
    const node = await chooseNode(this.#deps.nodes, this.#deps.store.view(), job, signal);
    await this.#write(job, signal, (row) => [patchFaults(row, { place: undefined }, { node })]);
  }

  async #refresh(job: Round, signal: AbortSignal): Promise<void> {
    const { nodes, store, steadyClock } = this.#deps;
    const confirmed = await confirmUnchanged(this.#deps, job, signal);
    const copy = confirmed ?? (await sendRound(this.#deps, job, 'usual', signal));
    // An idle standby's node is checked when its services change, and otherwise only now and then.
    const [last, services] = [
      this.#checks.get(job.standbyId),
      job.group.services.map(({ version }) => version).join(),
    ];
    const isChecked =
      confirmed && last?.services === services && steadyClock.nowMs() < last.atMs + idleCheckMs;
    if (!isChecked) this.#checks.set(job.standbyId, { services, atMs: steadyClock.nowMs() });
    const all = [
      earlierRefusal(store.view(), job.group.volumes, job.to),
      isChecked
        ? undefined
        : await findObstacle(nodes, store.view(), job, signal).catch(
            () => standbyFaultsOf(this.#rowOf(job)).obstacle,
          ),
    ].filter((each) => each !== undefined);
    const obstacle = this.#noted(all.find((each) => !each.sparesMainServices) ?? all[0]);
    // A confirmation has not looked at the copy, so it clears no fault that a check has found meanwhile.
    const plan = (row: Readonly<Standby>): Change[] => [
      patchFaults(row, { ...(!confirmed && clearedByRound), obstacle }, { copy }),
    ];
    await (confirmed ? this.#writeTogether(job, signal, plan) : this.#write(job, signal, plan));
  }

  /** Idle standbys are due at the same moments, and share one entry of the log. */
  #writeTogether(job: Job, signal: AbortSignal, plan: (row: Readonly<Standby>) => Change[]): Promise<void> {
    const { store, sleep } = this.#deps;
    if (this.#gathering === undefined) {
      const plans: (() => Change[])[] = [];
      const written = sleep(gatherMs, new AbortController().signal)
        .finally(() => (this.#gathering = undefined))
        .then(() => proposeInSequence(store, () => plans.flatMap((each) => each())));
      this.#gathering = { plans, written };
    }
    this.#gathering.plans.push(() => {
      const row = standbys.rows(store.view()).get(job.standbyId);
      return signal.aborted || row === undefined ? [] : plan(row);
    });
    return this.#gathering.written;
  }

  #noted(obstacle: Obstacle | undefined): StandbyFaults['obstacle'] {
    return obstacle && { ...obstacle, atMs: this.#deps.clock.nowMs() };
  }

  async #checkAge({ standbyId, to }: Pick<NodeJob, 'standbyId' | 'to'>, signal: AbortSignal): Promise<void> {
    const { nodes, ages, steadyClock } = this.#deps;
    const askedAtMs = steadyClock.nowMs();
    const age = await standbySteps(nodes, standbyId, { signal })<CopyAge>(to, 'age');
    ages.measured(standbyId, { ...age, ageMs: age.ageMs + steadyClock.nowMs() - askedAtMs });
  }

  /** Deletes an abandoned lease if it has run out, or if its holder says that the tasks have stopped. */
  async #endLease({ standbyId: id }: JobOf<'end-lease'>, signal: AbortSignal): Promise<void> {
    const { store, steadyClock, sleep } = this.#deps;
    const lease = leases.rows(store.view()).get(id)!;
    const hasEnded =
      this.#endings.hasRunOut(store.view(), lease, steadyClock.nowMs()) ||
      (await this.#hasStopped(lease, signal));
    signal.throwIfAborted();
    await (hasEnded ? store.propose([leases.delete(id, lease.version)]) : sleep(endCheckMs, signal));
  }

  async #hasStopped(lease: Readonly<Lease>, cancelled: AbortSignal): Promise<boolean> {
    const { store, nodes } = this.#deps;
    if (!seemsStopped(store.view(), lease)) return false;
    const holder = referenceTo(store.view().nodes.get(lease.holderId)!);
    const signal = AbortSignal.any([cancelled, AbortSignal.timeout(leaseCheckMs)]);
    for (const name of abandonedVolumesOf(store.view(), lease))
      for (const { isRunning, taskId, isByPath } of (await nodes.facts(holder, name, signal)).volume?.users ??
        []) {
        const task = store.view().tasks.get(taskId ?? '');
        if (isRunning && taskId !== undefined && (isByPath || !(task && isWanted(task)))) return false;
      }
    return true;
  }

  async #takeOver(job: NodeJob, signal: AbortSignal): Promise<void> {
    const copy = this.#rowOf(job).handedOver!;
    const volumes = Object.entries(copy.volumes).map(([name, createdAtMs]) => ({ name, createdAtMs }));
    await standbySteps(this.#deps.nodes, job.standbyId, { signal })(job.to, 'take-over', { volumes });
    const obstacle = this.#noted(
      earlierRefusal(this.#deps.store.view(), Object.keys(copy.volumes), job.to, { isTested: false }),
    );
    await this.#write(job, signal, (row) => [
      patchFaults(row, { ...clearedByRound, obstacle }, { copy, handedOver: undefined }),
    ]);
  }

  async #regroup(job: JobOf<'regroup'>, signal: AbortSignal): Promise<void> {
    const { store, nodes } = this.#deps;
    // What is stored must have been wanted before the home answered.
    const changes = planRegrouped(store.view(), job);
    await nodes.facts(job.to, 'no-such-volume', signal);
    signal.throwIfAborted();
    await store.propose(changes);
  }

  async #discard(job: NodeJob, signal: AbortSignal): Promise<void> {
    const { store, nodes } = this.#deps;
    const call = { method: 'DELETE', path: `/${job.standbyId}/standby`, signal };
    await keepIfLast({ nodes, to: job.to, signal }, store.view(), this.#rowOf(job));
    await nodes.ask({ ...call, node: job.to });
    const source = sourceOf(store.view(), this.#rowOf(job).volumes);
    // Tell the source node too. Otherwise it would keep its hashes of the sent data until they expire.
    if (source.state === 'usable') await nodes.ask({ ...call, node: source.home }).catch(() => undefined);

    this.#checks.delete(job.standbyId);

    await this.#write(job, signal, ({ id }) => [standbys.delete(id)]);
  }

  /**
   * Checks if the home's lost volume is back, as with its disk. If so, clears the fault to resume
   * rounds.
   */
  async #checkHome(job: NodeJob, signal: AbortSignal): Promise<void> {
    const { store, nodes, clock } = this.#deps;
    const { volumes, node } = this.#rowOf(job);
    const known = standbyFaultsOf(this.#rowOf(job)).loss;
    // No round will replace a time that came from a wrong clock.
    if (node !== undefined && !this.#deps.ages.isMeasured(job.standbyId))
      await this.#checkAge({ ...job, to: node }, signal).catch(() => undefined);
    // A volume that no service mounts any more must not hold up the others.
    const wanted = groupsIn(store.view()).flatMap((group) =>
      group.volumes.filter((name) => volumes.includes(name)),
    );
    const originals = originalsOf(store.view(), wanted);
    const loss = await findLoss(nodes, job.to, originals, signal, {
      wasUnreadable: known?.how === 'disk-failed',
    }).catch(() => known);
    // The manager that ran a restore was lost before it could keep the copy.
    if (loss === undefined && (await isAnyReplaced(nodes, job.to, originals, signal).catch(() => true)))
      return this.#write(job, signal, (row) => [discard(row, { isKept: true })]);
    await this.#write(job, signal, (row) => [
      patchFaults(row, { loss: loss && { ...loss, atMs: clock.nowMs(), error: describeLoss(loss) } }),
    ]);
  }

  /**
   * After a failover, the old node renames its diverged volumes by itself. This records which of them it still had, and
   * throws if it has not renamed them yet.
   */
  async #checkDiverged({ standbyId, to: node }: NodeJob, signal: AbortSignal): Promise<void> {
    const { store, nodes } = this.#deps;
    const promotion = promotions.rows(store.view()).get(standbyId)!;
    const { createdByMs, volumes: all } = promotion.diverged!;
    const volumes = [];
    for (const each of all) {
      const { createdAtMs = Infinity } = (await nodes.facts(node, each.name, signal)).volume ?? {};
      if (createdAtMs <= createdByMs)
        throw new EnxameError('conflict', `volume ${each.name} has not been renamed`);
      if ((await nodes.facts(node, each.keptAs, signal)).volume !== undefined) volumes.push(each);
    }
    const diverged = volumes.length === 0 ? undefined : { createdByMs, volumes };
    await store.propose([promotions.patch(promotion, { diverged, isSetAside: true })]);
  }

  #rowOf(job: Job): Readonly<Standby> {
    return rowOf(this.#deps.store.view(), job);
  }

  #write(job: Job, signal: AbortSignal, plan: (row: Readonly<Standby>) => Change[]): Promise<void> {
    return proposeInSequence(this.#deps.store, () => {
      signal.throwIfAborted();
      return plan(this.#rowOf(job));
    });
  }
}
