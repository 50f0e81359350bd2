/**
 * Asks the nodes where the tasks of a rollout listen, for the orchestrator's verdict (`rollouts/ports.ts`). The answers
 * are only a cache, so a new leader asks again. The rollout's record keeps what the old tasks served.
 */
import type { Target } from '#libs/gateway';
import {
  chosenPortMin,
  hasCheck,
  isWanted,
  portWaitOf,
  publishedTargetsOf,
  reachablePorts,
  type CheckRequest,
  type CheckResult,
  type ClusterView,
  type ListeningPort,
  type ServedBy,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import {
  hasDependents,
  keepsTasks,
  latestRollout,
  limits,
  portSpecOf,
  takesRequests,
  type Entrance,
  type PortFinding,
} from '#libs/orchestrator';
import { isDeepStrictEqual } from 'node:util';
import { canBeChecked } from './ask-check.js';
import { checkRequestOf, skipsCheck } from './check-request.js';
import {
  exposedPortOf,
  formerKeyOf,
  formerPortOf,
  isAddedTarget,
  keyOf,
  movedTargetsOf,
  movesOnlyPorts,
  portsLike,
  provenPortsOf,
  routedPortOf,
  routedTargets,
  type Model,
} from './entry-ports.js';

/** The most concurrent requests to nodes about one service. It is also the number of old tasks that are sampled. */
const questionsMax = 16;
/** The pause before a closed port is asked about again grows with the time for which it has been closed. */
const pauseMs = { min: 100, check: 1_000, rolloutMax: 2_000, afterwardsMax: 15_000 };

export interface PortWatchOptions {
  /** Undefined if the task's runtime hides its sockets. Rejects if the task's node does not answer. */
  listenersOf(task: Readonly<Task>): Promise<readonly ListeningPort[] | undefined>;
  /** Undefined if the task's node does not answer. */
  sendCheck(task: Readonly<Task>, request: CheckRequest): Promise<CheckResult | undefined>;
  /** Has the service planned again, after `delayMs`. */
  replan(serviceId: ServiceId, delayMs: number): void;
  nowMs(): number;
}

type Listeners = readonly ListeningPort[] | 'hidden' | 'unanswered';

interface Watch {
  serviceId: ServiceId;
  rolloutId: string;
  isRunning: boolean;
  sinceMs: number;
  /** The tasks that served the earlier spec when the rollout began. Undefined until their nodes have answered. */
  old?: Model[];
  /** The last answer on each subject. `question` says what it is valid for, and `sinceMs` when that was first asked. */
  answers: Map<string, { question: string; answer: unknown; sinceMs: number; atMs: number }>;
  asked: Set<string>;
  /** By task and entrance: since when the finding has been of this kind. */
  kinds: Map<string, Pick<PortFinding, 'is'> & { sinceMs: number }>;
}

export class PortWatch {
  readonly #options: PortWatchOptions;
  readonly #watches = new Map<ServiceId, Watch>();

  constructor(options: PortWatchOptions) {
    this.#options = options;
  }

  /** As `PlanningInput.entrancesOf`. Asks whatever it does not know, and has the service planned again with the answers. */
  entrancesOf(view: ClusterView, service: Readonly<Service>): Entrance[] | undefined {
    const isBackEnd = !takesRequests(view, service) && !hasCheck(service.spec);
    if (isBackEnd && (keepsTasks(service) || !hasDependents(view, service))) return [];
    // The routes of a spec that this pass has only planned are not known yet.
    if (view.services.get(service.id)?.revisionId !== service.revisionId) return undefined;
    const watch = this.#watchOf(view, service);
    if (watch.old === undefined) return undefined;
    if (isBackEnd) return innerEntrances(view, service, watch.old);
    const servedBy = servedByOld(view, service, watch.old);
    const targets = [...routedTargets(view, service), ...publishedTargetsOf(service.spec)];
    const entrances = targets.map((target): Entrance => {
      const isRoute = typeof target !== 'number';
      const [key, kind] = [keyOf(target), isRoute ? 'route' : 'published'] as const;
      const findingOf = (task: Readonly<Task>) => {
        const port = isRoute ? routedPortOf(view, target, task) : target;
        const finding = this.#portFinding(watch, task, port);
        if (finding?.is === 'closed' && keepsTasks(service))
          finding.servesFormer = finding.others.includes(Number(formerKeyOf(view, service, target)));
        return this.#timed(watch, `${task.id} ${key}`, finding);
      };
      const isAdded = isRoute && keepsTasks(service) && isAddedTarget(view, service, target);
      return { key, kind, isAdded, servedBy: servedBy(target), findingOf };
    });
    return hasCheck(service.spec) ? [...entrances, this.#checkEntrance(view, service, watch)] : entrances;
  }

  #checkEntrance(view: ClusterView, service: Readonly<Service>, watch: Watch): Entrance {
    const { spec, previousSpec = spec } = service;
    const hasOtherRequest = (earlier: ServiceSpec): boolean =>
      earlier !== spec && !isDeepStrictEqual(checkRequestOf(earlier, 0), checkRequestOf(spec, 0));
    const isAdded = keepsTasks(service) && hasOtherRequest(previousSpec);
    const find = (task: Readonly<Task>): PortFinding | undefined => {
      const request = checkRequestOf(spec, exposedPortOf(task));
      // Without a port, its route reports the fault.
      if (request === undefined || skipsCheck(service, task)) return { is: 'open' };
      const [{ port }, wait] = [request, portWaitOf(task.status)];
      if (wait?.checkFault !== undefined) return { is: 'failing', port, text: wait.checkFault };
      const isNew = isAdded || hasOtherRequest(portSpecOf(view, service, task));
      if (task.status.isChecked && !isNew) return { is: 'open', isChecked: true };
      const found = this.#portFinding(watch, task, port);
      if (!isSettled(found) || wait !== undefined || !canBeChecked(view, task)) return found;
      // The task has started without this check. If neither the check nor the version is new, a failure does not fail
      // the rollout.
      const mustPass = isNew || service.stableRevisionId !== service.revisionId;
      const result = this.#answerOn(watch, `${task.id} check`, {
        question: JSON.stringify(request),
        ask: async () => (await this.#options.sendCheck(task, request)) ?? ('unanswered' as const),
        isFinal: (answer) => !mustPass || (answer !== 'unanswered' && answer.passes),
        pauseMsMin: pauseMs.check,
      });
      if (result === undefined) return undefined;
      if (result !== 'unanswered' && result.passes) return { is: 'open', isChecked: true };
      if (!mustPass) return { is: 'open' };
      return result === 'unanswered' ? { is: result } : { is: 'failing', port, text: result.text };
    };
    const findingOf = (task: Readonly<Task>) => this.#timed(watch, `${task.id} check`, find(task));
    return { key: 'check', kind: 'check', isAdded, servedBy: undefined, findingOf };
  }

  #watchOf(view: ClusterView, service: Readonly<Service>): Watch {
    const { id: rolloutId, state } = latestRollout(service);
    let watch = this.#watches.get(service.id);
    if (watch?.rolloutId !== rolloutId) {
      for (const other of this.#watches.keys())
        if (!isJudged(view.services.get(other))) this.#watches.delete(other);
      const empty = { answers: new Map(), asked: new Set<string>(), kinds: new Map() };
      watch = { serviceId: service.id, rolloutId, isRunning: true, sinceMs: this.#options.nowMs(), ...empty };
      this.#watches.set(service.id, watch);
    }
    watch.isRunning = state === 'running';
    if (watch.old === undefined && watch.asked.size === 0) void this.#askOld(view, service, watch);
    return watch;
  }

  async #askOld(view: ClusterView, service: Readonly<Service>, watch: Watch): Promise<void> {
    const asksAll = movesOnlyPorts(view, service);
    const old = view
      .tasksOfService(service.id)
      .filter(({ revisionId }) => asksAll || revisionId !== service.revisionId)
      .filter((task) => isWanted(task) && task.status.state === 'running')
      .filter(({ nodeId = '' }) => view.nodes.get(nodeId)?.status.state !== 'down')
      .slice(0, questionsMax);
    if (old.length === 0) return void (watch.old = []);
    for (const { id } of old) watch.asked.add(id);
    const answers = await Promise.all(old.map((task) => this.#listenersOf(task)));
    watch.asked.clear();
    // If no node answers, retry for a while, because the nodes may be reconnecting after a change of leader.
    const isEarly = this.#options.nowMs() - watch.sinceMs < limits.confirmMs;
    if (isEarly && answers.every((answer) => answer === 'unanswered'))
      return this.#options.replan(service.id, pauseMs.min);
    watch.old = answers.flatMap((answer, at) =>
      typeof answer === 'string' ? [] : { task: old[at]!, open: reachablePorts(answer), isEarlier: true },
    );
    this.#options.replan(service.id, 0);
  }

  #listenersOf(task: Readonly<Task>): Promise<Listeners> {
    return this.#options.listenersOf(task).then(
      (listeners) => listeners ?? 'hidden',
      () => 'unanswered',
    );
  }

  #portFinding(watch: Watch, task: Readonly<Task>, port: number | undefined): PortFinding | undefined {
    if (port === undefined) return { is: 'portless' };
    const listeners = this.#answerOn(watch, `${task.id} ${port}`, {
      // Include the status, so that the node is asked again once the task has outlived its monitor time.
      question: `${task.status.state} ${task.status.upMs}`,
      ask: () => this.#listenersOf(task),
      isFinal: (answer) => isSettled(findingIn(answer, port)),
      pauseMsMin: pauseMs.min,
    });
    return listeners && findingIn(listeners, port);
  }

  /** Returns the last answer to the question, if there is one. Asks again after a pause, until an answer `isFinal`. */
  #answerOn<Answer>(
    watch: Watch,
    subject: string,
    how: { question: string; ask(): Promise<Answer>; isFinal(answer: Answer): boolean; pauseMsMin: number },
  ): Answer | undefined {
    const { replan, nowMs } = this.#options;
    const { question } = how;
    const last = watch.answers.get(subject)?.question === question ? watch.answers.get(subject) : undefined;
    const answer = last?.answer as Answer | undefined;
    if (answer !== undefined && how.isFinal(answer)) return answer;
    const pauseMsMax = watch.isRunning ? pauseMs.rolloutMax : pauseMs.afterwardsMax;
    const againAtMs =
      last && last.atMs + Math.min(how.pauseMsMin + (last.atMs - last.sinceMs) / 10, pauseMsMax);
    if (againAtMs !== undefined && againAtMs > nowMs()) replan(watch.serviceId, againAtMs - nowMs());
    else if (!watch.asked.has(subject) && watch.asked.size < questionsMax) {
      watch.asked.add(subject);
      void how.ask().then((next) => {
        watch.asked.delete(subject);
        watch.answers.set(subject, {
          question,
          answer: next,
          sinceMs: last?.sinceMs ?? nowMs(),
          atMs: nowMs(),
        });
        replan(watch.serviceId, 0);
      });
    }
    return answer;
  }

  #timed(
    { kinds }: Watch,
    subject: string,
    finding: PortFinding | undefined,
  ): ReturnType<Entrance['findingOf']> {
    if (finding === undefined) return undefined;
    if (kinds.get(subject)?.is !== finding.is)
      kinds.set(subject, { is: finding.is, sinceMs: this.#options.nowMs() });
    return { ...finding, sinceMs: kinds.get(subject)!.sinceMs };
  }
}

/**
 * Returns the ports on which all old tasks listen, for the rollout to record. After a stop-first update, no task is
 * left to ask.
 */
function innerEntrances(view: ClusterView, service: Readonly<Service>, old: readonly Model[]): Entrance[] {
  const [first = [], ...others] = old.map((model) => portsLike(view, service, model).others);
  return first
    .filter((port) => others.every((ports) => ports.includes(port)))
    .map((port) => ({
      kind: 'inner',
      key: keyOf(port),
      isAdded: false,
      servedBy: 'every',
      findingOf: () => undefined,
    }));
}

/** Returns which tasks of the earlier version listened at a target, by the records or else by the answers of `old`. */
function servedByOld(view: ClusterView, service: Readonly<Service>, old: readonly Model[]) {
  const { servedPorts: recorded = {} } = latestRollout(service);
  const proven = provenPortsOf(view, service);
  // If the service sleeps or its nodes are away, no task can be asked. Then assume that the moved targets were served,
  // because the version was proven with the earlier ports.
  const moved = old.length === 0 && keepsTasks(service) ? movedTargetsOf(view, service) : [];
  return (target: Target | number): ServedBy | undefined => {
    const before = proven[formerKeyOf(view, service, target)];
    // Prefer the records, because a task that has just restarted listens nowhere, and would look like one that has lost
    // an election.
    const known = recorded[keyOf(target)] ?? (before === 'every' ? before : undefined);
    if (known !== undefined) return known;
    const { length: count } = old.filter((model) =>
      typeof target === 'number'
        ? portsLike(view, service, model).published.includes(target)
        : formerPortOf(view, service, target, model) !== undefined,
    );
    if (count === 0) return moved.includes(target) ? 'one' : before;
    return count < old.length ? 'some' : count > 1 ? 'every' : 'one';
  };
}

function findingIn(listeners: Listeners, port: number): PortFinding {
  if (listeners === 'unanswered') return { is: listeners };
  if (listeners === 'hidden')
    return { is: 'assumed', doubt: `may not listen on port ${port}: its runtime hides its sockets` };
  const bound = listeners.filter((each) => each.port === port);
  const others = reachablePorts(listeners).filter((each) => each < chosenPortMin);
  if (bound.length === 0) return { is: 'closed', port, others };
  if (bound.every(({ isLoopback }) => isLoopback))
    return { is: 'loopback', port, address: bound[0]!.address };
  if (bound.every(({ isLoopback, mayRefuseIpv4 }) => isLoopback || mayRefuseIpv4))
    return { is: 'assumed', doubt: `may listen on port ${port} only on IPv6: its node could not run "ss"` };
  return { is: 'open' };
}

const isSettled = (finding: PortFinding | undefined): boolean =>
  finding?.is === 'open' || finding?.is === 'assumed';

function isJudged(service: Readonly<Service> | undefined): boolean {
  if (service === undefined) return false;
  return service.stableRevisionId !== service.revisionId || latestRollout(service).state === 'running';
}
