/**
 * Runs the leader's loops after every relevant change of the store, and at the times that they request. Passes run one
 * at a time, until a pass has nothing to do. A pass is idempotent, so an error only costs a retry.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import {
  describeError,
  isEnxameError,
  type ClusterStore,
  type ClusterView,
  type IdSource,
  type NodeId,
  type ServiceId,
  type StatsReport,
} from '#libs/model';
import { beginTerm, type Term } from '#libs/orchestrator';
import type { Clock } from '../../timing/clock.js';
import { deriveInParts, type Derivation } from '../../timing/derive-in-parts.js';
import { Agenda } from './agenda.js';
import type { LoopInput, Scope } from './loops.js';
import { leaderLoops, type Planner } from './loops.js';
import { neighbouringIds } from './neighbouring-ids.js';
import { planPass, type PassPlan } from './pass.js';
import { concernsLoops } from './relevant-events.js';

const changesPerProposalMax = 2000;
/** Planning this many tasks takes about 5 ms if nothing needs to change. A single service may exceed the limit. */
export const tasksPerPassMax = 1000;
const retryMs = { first: 20, max: 2_000 };
/**
 * The store often rejects a plan that was made from a stale view. After this many rejections in a row, the loops back
 * off.
 */
const staleInRowMax = 10;
/** The longest delay that setTimeout accepts. A later wake-up is rescheduled when the timer fires. */
const sleepMsMax = 2 ** 31 - 1;

export interface LeaderLoopsOptions {
  store: ClusterStore;
  clock: Clock;
  newId: IdSource;
  log: Log;
  loops?: readonly Planner[];
  entrancesOf?: LoopInput['entrancesOf'];
}

/** A loop failed to plan. The error has already been logged, and the other loops' changes have been written. */
class LoopFailure extends Error {}

export class LeaderLoops {
  readonly #options: LeaderLoopsOptions;
  readonly #loops: readonly Planner[];
  readonly reconciler: Reconciler;
  #unwatch: (() => void) | undefined;
  #agenda: Agenda | undefined;
  #wakeTimer: NodeJS.Timeout | undefined;
  #term: Term | undefined;
  #clockSteps = 0;
  #staleInRow = 0;
  #loggedErrors = new Set<string>();

  constructor(options: LeaderLoopsOptions) {
    this.#options = options;
    this.#loops = options.loops ?? leaderLoops;
    this.reconciler = new Reconciler({
      name: 'services and tasks',
      run: () => this.#pass(),
      retryMs,
      failed: (error) => {
        if (!(error instanceof LoopFailure))
          this.#logOnce('cannot store the changes planned by the control loops', error);
      },
      nowMs: options.clock.nowMs,
    });
  }

  /**
   * Call when this manager has become the leader and its store has caught up. Nothing is planned if `lost` aborts
   * during startup.
   */
  async start(_term: number, lost: AbortSignal): Promise<void> {
    const agenda = new Agenda();
    const derivation: Derivation = {
      begin: (view) => agenda.begin(view),
      follow: (event, view) => {
        agenda.follow(view, event.changes);
        if (concernsLoops(event, view)) this.reconciler.kick('the cluster changed');
      },
    };
    this.#unwatch = await deriveInParts(this.#options.store, derivation, lost);
    if (this.#unwatch === undefined) return;
    this.#agenda = agenda;
    this.#term = beginTerm(this.#options.store.view(), this.#options.clock.nowMs());
    this.reconciler.start();
  }

  /** Call when this manager is no longer the leader. Resolves when no pass is running. */
  async stop(): Promise<void> {
    this.#unwatch?.();
    this.#unwatch = undefined;
    this.#agenda = undefined;
    clearTimeout(this.#wakeTimer);
    await this.reconciler.stop();
  }

  noteUsage(nodeId: NodeId, report: StatsReport): void {
    this.#agenda?.noteUsage(this.#options.store.view(), nodeId, report);
  }

  /** Plans the service again after `delayMs`, because something outside the store has changed or will have. */
  replan(serviceId: ServiceId, delayMs: number): void {
    const atMs = this.#options.clock.nowMs() + delayMs;
    // Defer this, because the caller may be a pass, which afterwards drops the timers of the services that it has
    // planned.
    queueMicrotask(() => {
      this.#agenda?.wake(serviceId, atMs);
      this.#setWakeTimer(this.#agenda?.wakeAtMs);
    });
  }

  /** Runs one pass. Returns the shortest wait before the next. */
  async #pass(): Promise<number> {
    const { store, clock } = this.#options;
    const agenda = this.#agenda;
    if (agenda === undefined) return 0;
    const startedAtMs = clock.nowMs();
    const view = store.view();
    const steps = clock.countSteps?.() ?? 0;
    // If the clock was set, restart all waits as a new leader does, because the stored times are no longer comparable.
    if (steps !== this.#clockSteps) {
      this.#clockSteps = steps;
      this.#term = beginTerm(view, startedAtMs);
      for (const id of view.serviceIds()) agenda.wake(id, startedAtMs);
    }
    const scope = agenda.due(view, startedAtMs, tasksPerPassMax);
    const plan = this.#plan(view, startedAtMs, scope);
    // Planning a large cluster takes a while, so leave the event loop to other work for as long again. The wait for the
    // Raft log counts towards that pause.
    const planningMs = clock.nowMs() - startedAtMs;
    const restEndMs = startedAtMs + 2 * planningMs;
    agenda.planned(scope, plan);
    this.#setWakeTimer(agenda.wakeAtMs);
    if (agenda.isBehind) this.reconciler.kick('work remains from the last pass');
    if (plan.failedLoop) agenda.failed(scope);
    if (plan.changes.length > 0) {
      try {
        for (let at = 0; at < plan.changes.length; at += changesPerProposalMax) {
          await store.propose(plan.changes.slice(at, at + changesPerProposalMax));
        }
        this.#staleInRow = 0;
      } catch (error) {
        agenda.failed(scope);
        if (!isStale(error) || this.#staleInRow++ >= staleInRowMax) throw error;
      }
      // A write may require another, as placing a task does. An empty plan ends the chain.
      this.reconciler.kick('the last pass made changes');
    }
    if (plan.failedLoop) throw new LoopFailure('a control loop failed to plan its changes');
    if (plan.changes.length > 0) this.#loggedErrors.clear();
    return Math.min(planningMs, restEndMs - clock.nowMs());
  }

  #plan(view: ClusterView, nowMs: number, scope: Scope): PassPlan {
    const newId = neighbouringIds(this.#options.newId);
    try {
      const input = { view, nowMs, term: this.#term, newId, scope, entrancesOf: this.#options.entrancesOf };
      return planPass(this.#loops, input, (loop, error) => {
        this.#logOnce(`the ${loop.name} failed to plan its changes`, error);
      });
    } catch (error) {
      this.#logOnce('the plans of the control loops conflict', error);
      return { changes: [], wakes: new Map(), refused: [], failedLoop: true };
    }
  }

  #setWakeTimer(atMs: number | undefined): void {
    clearTimeout(this.#wakeTimer);
    if (atMs === undefined || !this.reconciler.isOn) return;
    const delayMs = Math.min(Math.max(0, atMs - this.#options.clock.nowMs()), sleepMsMax);
    this.#wakeTimer = setTimeout(() => this.reconciler.kick('a timer expired'), Math.ceil(delayMs));
  }

  #logOnce(message: string, error: unknown): void {
    const text = `${message}: ${describeError(error)}`;
    if (this.#loggedErrors.has(text)) return;
    this.#loggedErrors.add(text);
    this.#options.log('error', message, { error });
  }
}

/** True for the errors that are expected when a plan was made from a stale view. */
function isStale(error: unknown): boolean {
  return (
    isEnxameError(error) &&
    (error.code === 'version-mismatch' || error.code === 'not-found' || error.code === 'conflict')
  );
}
