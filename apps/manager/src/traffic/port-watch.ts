/**
 * Asks the nodes where the tasks of a rollout listen, for the orchestrator's verdict (`rollouts/ports.ts`). The answers
 * are kept only in memory, so a new leader asks again. The rollout's record keeps what the old tasks served.
 */
import type { Target } from '#libs/gateway';
import {
  answeredKey,
  chosenPortMin,
  isWanted,
  reachablePorts,
  strayPorts,
  type ClusterView,
  type ListeningPort,
  type NodeHealth,
  type Service,
  type ServiceId,
  type Task,
} from '#libs/model';
import { keepsTasks, type Entrance, type PortFinding, takesRequests } from '#libs/orchestrator';
import {
  formerGreetingsOf,
  formerKeyOf,
  formerPortOf,
  greetingsOf,
  isAddedTarget,
  movedTargetsOf,
  movesOnlyPorts,
  portsLike,
  provenPortsOf,
  publishedTargetsOf,
  routedPortOf,
  routedTargets,
  usualPortsOf,
  type Model,
} from './entry-ports.js';

/** The limit on open questions about one service. It is also how many old tasks stand for their version. */
const questionsMax = 16;
/** The pause before a closed port is asked about again grows with the time for which it has been closed. */
const pauseMs = { min: 100, rolloutMax: 2_000, afterwardsMax: 15_000 };
/** The same for an open port while its rollout runs. `perTask` limits the rate of questions about a large service. */
const openPauseMs = { min: 2_000, max: 15_000, perTask: 100 };
/** How long a rollout waits if no old task's node answers, as just after a change of leader. */
const reconnectMs = 10_000;

export interface PortWatchOptions {
  /** Has no `listeners` if the task's runtime hides its sockets. Rejects if the task's node does not answer. */
  portsOf(
    task: Readonly<Task>,
    greetings: readonly string[],
  ): Promise<Pick<NodeHealth, 'listeners' | 'speaks' | 'spoke' | 'isConnected'>>;
  /** Has the service planned again, after `delayMs`. */
  replan(serviceId: ServiceId, delayMs: number): void;
  nowMs(): number;
}

type Answer = readonly ListeningPort[] | 'hidden' | 'unanswered';

interface Look {
  answer: Answer;
  speaks?: NodeHealth['speaks'];
  spoke?: NodeHealth['spoke'];
  isConnected?: boolean;
  /** Each `PORT` that the task has listened on and each `PROTOCOL:PORT` that it has spoken, and since when it no longer does. */
  lapses: ReadonlyMap<string, number | undefined>;
  /** The task's status when it was asked about, and the greetings. */
  question: string;
  sinceMs: number;
  atMs: number;
}

interface Watch {
  rolloutId: string;
  revisionId: string;
  sinceMs: number;
  /** The tasks that served the earlier spec when the rollout began. Undefined until their nodes have answered. */
  old?: Model[];
  looks: Map<string, Look>;
  asked: Set<string>;
}

export class PortWatch {
  readonly #options: PortWatchOptions;
  readonly #watches = new Map<ServiceId, Watch>();

  constructor(options: PortWatchOptions) {
    this.#options = options;
  }

  /** As `PlanningInput.entrancesOf`. Asks whatever it does not know, and has the service planned again with the answers. */
  entrancesOf(view: ClusterView, service: Readonly<Service>): Entrance[] | undefined {
    if (!takesRequests(view, service)) return [];
    // The routes of a spec that this pass has only planned are not known yet.
    if (view.services.get(service.id)?.revisionId !== service.revisionId) return undefined;
    const watch = this.#watchOf(view, service);
    if (watch.old === undefined) return undefined;
    const old = watch.old.map((model) => ({ ...model, like: portsLike(view, service, model) }));
    const answered = old.filter(({ open }) => open !== undefined);
    // If the service sleeps or its nodes are away, no task can be asked. Its version was proven with the earlier ports.
    const moved = answered.length === 0 && keepsTasks(service) ? movedTargetsOf(view, service) : [];
    const { servedPorts: recorded = {} } = service.rollouts!.at(-1)!;
    const proven = old.length === 0 ? provenPortsOf(view, service) : {};
    const provenKeyOf = (target: Target | number): string => formerKeyOf(view, service, target);
    const servedBy = (
      key: string,
      target: Target | number,
      serves: (model: (typeof old)[number]) => boolean,
    ): Entrance['servedBy'] => {
      if (recorded[key] !== undefined) return recorded[key];
      if (moved.includes(target) || provenKeyOf(target) in proven) return 'one';
      const count = answered.filter(serves).length;
      if (count === 0) return answered.length < Math.max(old.length, 1) ? 'unknown' : 'none';
      return count < answered.length ? 'some' : old.length > 1 ? 'every' : 'one';
    };
    const [targets, published] = [routedTargets(view, service), publishedTargetsOf(service.spec)];
    const entrance = (
      facts: Omit<Entrance, 'findingOf'>,
      portOf: (task: Readonly<Task>) => number | undefined,
      protocol?: string,
    ): Entrance => {
      const usual = facts.servedBy === 'none' ? [] : answered.flatMap(({ like }) => like.others);
      const findingOf = (task: Readonly<Task>): PortFinding | undefined => {
        const routed = targets.flatMap((target) => routedPortOf(view, target, task) ?? []);
        const port = portOf(task);
        if (port === undefined) return { is: 'portless', sinceMs: 0 };
        const greetings = greetingsOf(view, service, (target) => routedPortOf(view, target, task));
        return this.#findingOf(service, watch, task, {
          port,
          protocol,
          greetings,
          explained: [...usual, ...published, ...routed],
        });
      };
      return { ...facts, knowsOldPorts: answered.length > 0, findingOf };
    };
    const routes = targets.map((target) => {
      const serves = (model: Model): boolean => formerPortOf(view, service, target, model) !== undefined;
      const key = String(target.port ?? 'exposed');
      const isAdded = keepsTasks(service) && isAddedTarget(view, service, target);
      const answers = (model: Model): boolean =>
        model.answering?.includes(formerPortOf(view, service, target, model) ?? 0) === true;
      const hasAnswered =
        answeredKey(key) in recorded || answeredKey(provenKeyOf(target)) in proven || answered.some(answers);
      const facts = {
        key,
        isPublished: false,
        isAdded,
        hasAnswered,
        servedBy: servedBy(key, target, serves),
      };
      return entrance(facts, (task) => routedPortOf(view, target, task), target.protocol);
    });
    const ports = published.map((port) => {
      const key = String(port);
      const before = servedBy(key, port, ({ like }) => like.published.includes(port));
      return entrance({ key, isPublished: true, servedBy: before }, () => port);
    });
    return [...routes, ...ports];
  }

  /** An old task with the ports that all old tasks had open when the rollout began. Undefined if none had any. */
  oldVersionOf({ id, revisionId }: Readonly<Service>): Model | undefined {
    const watch = this.#watches.get(id);
    const old = watch?.revisionId === revisionId ? (watch.old?.filter(({ open }) => open) ?? []) : [];
    const model = old.find(({ open }) => open!.length > 0);
    // While an earlier update is unfinished, the old tasks may rightly differ.
    const peers = old.filter(
      ({ task, open }) =>
        task.revisionId === model?.task.revisionId && (open!.length > 0 || task.cause !== 'restart'),
    );
    return (
      model && {
        ...model,
        open: model.open!.filter((port) => peers.every(({ open }) => open!.includes(port))),
      }
    );
  }

  #watchOf(view: ClusterView, service: Readonly<Service>): Watch {
    const { id, revisionId, rollouts } = service;
    const rolloutId = rollouts!.at(-1)!.id;
    let watch = this.#watches.get(id);
    if (watch?.rolloutId !== rolloutId) {
      for (const other of this.#watches.keys())
        if (!isJudged(view.services.get(other))) this.#watches.delete(other);
      watch = { rolloutId, revisionId, sinceMs: this.#options.nowMs(), looks: new Map(), asked: new Set() };
      this.#watches.set(id, watch);
    }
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
    const answers = await Promise.all(
      old.map((task) => this.#ask(task, formerGreetingsOf(view, service, task))),
    );
    watch.asked.clear();
    const isEarly = this.#options.nowMs() - watch.sinceMs < reconnectMs;
    if (isEarly && answers.every(({ answer }) => answer === 'unanswered'))
      return this.#options.replan(service.id, pauseMs.min);
    watch.old = answers.map(({ answer, ...facts }, at) => ({
      task: old[at]!,
      open:
        typeof answer === 'string'
          ? undefined
          : usualPortsOf(view, service, old[at]!, reachablePorts(answer)),
      answering: [...spokenIn(facts), ...(facts.spoke ?? [])].map((key) => Number(key.split(':')[1])),
      isEarlier: true,
    }));
    this.#options.replan(service.id, 0);
  }

  #findingOf(
    service: Readonly<Service>,
    watch: Watch,
    task: Readonly<Task>,
    ports: Ports,
  ): PortFinding | undefined {
    const look = watch.looks.get(task.id);
    // A task that has outlived its monitor time has a new status, so an earlier answer cannot prove it.
    const finding = look?.question === questionOf(task, ports) ? findingIn(look, ports) : undefined;
    const isOpen = finding?.is === 'open' || finding?.is === 'assumed';
    const isRunning = service.rollouts!.at(-1)!.state === 'running';
    if (isOpen && !isRunning) return finding;
    const delayMs =
      finding === undefined ? 0 : againAtMsOf(watch, look!, { isOpen, isRunning }) - this.#options.nowMs();
    if (delayMs > 0) this.#options.replan(service.id, delayMs);
    else if (!watch.asked.has(task.id) && watch.asked.size < questionsMax)
      void this.#look(service, watch, task, ports, isOpen);
    return finding;
  }

  async #look(
    { id }: Readonly<Service>,
    watch: Watch,
    task: Readonly<Task>,
    ports: Ports,
    wasOpen: boolean,
  ): Promise<void> {
    watch.asked.add(task.id);
    const { answer, ...facts } = await this.#ask(task, ports.greetings);
    watch.asked.delete(task.id);
    const [before, nowMs] = [watch.looks.get(task.id), this.#options.nowMs()];
    const sinceMs = before && gistOf(before.answer) === gistOf(answer) ? before.sinceMs : nowMs;
    const lapses = lapsesAfter(before?.lapses ?? new Map(), { answer, ...facts }, nowMs);
    // A node that misses a repeated question has said nothing against its earlier answer.
    const look =
      wasOpen && answer === 'unanswered'
        ? before!
        : { answer, ...facts, lapses, question: questionOf(task, ports), sinceMs };
    watch.looks.set(task.id, { ...look, atMs: nowMs });
    this.#options.replan(id, 0);
  }

  #ask(
    task: Readonly<Task>,
    greetings: readonly string[],
  ): Promise<Pick<Look, 'answer' | 'speaks' | 'spoke' | 'isConnected'>> {
    return this.#options.portsOf(task, greetings).then(
      ({ listeners, ...facts }) => ({ answer: listeners ?? 'hidden', ...facts }),
      () => ({ answer: 'unanswered' }),
    );
  }
}

interface Ports {
  port: number;
  protocol?: string;
  /** Those of all the task's routes. */
  greetings: readonly string[];
  /** A task that listens on one of these has not mistaken its port. */
  explained: readonly number[];
}

function againAtMsOf(
  { looks }: Watch,
  { atMs, sinceMs }: Look,
  { isOpen, isRunning }: { isOpen: boolean; isRunning: boolean },
): number {
  const grownMs = (atMs - sinceMs) / 10;
  if (!isOpen)
    return atMs + Math.min(pauseMs.min + grownMs, isRunning ? pauseMs.rolloutMax : pauseMs.afterwardsMax);
  const { min, max, perTask } = openPauseMs;
  return atMs + Math.max(Math.min(min + grownMs, max), perTask * looks.size);
}

const spokenIn = ({ speaks = {} }: Pick<Look, 'speaks'>): string[] =>
  Object.keys(speaks).filter((key) => speaks[key]);

/** The node's own memory, `spoke`, covers what happened before this leader's first question. */
function lapsesAfter(
  before: Look['lapses'],
  { answer, speaks, spoke = [] }: Pick<Look, 'answer' | 'speaks' | 'spoke'>,
  nowMs: number,
): Look['lapses'] {
  if (typeof answer === 'string') return before;
  const served = [...reachablePorts(answer).map(String), ...spokenIn({ speaks })];
  return new Map(
    [...before.keys(), ...spoke, ...served].map((key) => [
      key,
      served.includes(key) ? undefined : (before.get(key) ?? nowMs),
    ]),
  );
}

function findingIn(
  { answer, speaks, spoke, isConnected, lapses, sinceMs }: Look,
  { port, protocol, explained }: Ports,
): PortFinding {
  if (answer === 'unanswered') return { is: answer, sinceMs };
  if (answer === 'hidden')
    return { is: 'assumed', doubt: `may not listen on port ${port}: its runtime hides its sockets`, sinceMs };
  const others = strayPorts(answer, explained);
  const muteAtMs = lapses.get(`${protocol}:${port}`);
  if (!reachablePorts(answer).includes(port)) {
    const local = answer.find((each) => each.port === port);
    const is = local ? 'loopback' : others.length > 0 ? 'elsewhere' : 'silent';
    const lapsedAtMs = muteAtMs ?? lapses.get(String(port));
    return { is, port, others, address: local?.address, isConnected, lapsedAtMs, sinceMs };
  }
  const isSpoken = speaks?.[`${protocol}:${port}`];
  if (isSpoken === false) return { is: 'mismatch', port, others, protocol, sinceMs };
  // An older agent that has no clear answer may not have tried.
  if (isSpoken === null || (muteAtMs !== undefined && spoke !== undefined))
    return { is: 'mute', port, others, protocol, isConnected, lapsedAtMs: muteAtMs, sinceMs };
  if (!isSpoken && answer.every((each) => each.port !== port || each.isLoopback || each.mayRefuseIpv4))
    return {
      is: 'assumed',
      doubt: `may listen on port ${port} only on IPv6: its node could not run "ss"`,
      sinceMs,
    };
  // A server of plain HTTP may drop an odd request, so an unclear answer is no reason for doubt.
  if (isSpoken || protocol === undefined || protocol === 'http')
    return { is: 'open', hasAnswered: isSpoken, sinceMs };
  const why = speaks ? 'it did not answer a test connection' : 'its node needs Enxame 0.9.0 to test that';
  return { is: 'assumed', doubt: `may not speak ${protocol} on port ${port}: ${why}`, sinceMs };
}

const questionOf = ({ status }: Readonly<Task>, { greetings }: Ports): string =>
  `${status.state} ${status.upMs} ${greetings.join()}`;

function gistOf(answer: Answer): string {
  if (typeof answer === 'string') return answer;
  const fixed = answer.filter(({ port }) => port < chosenPortMin);
  return [...new Set(fixed.map(({ port, isLoopback }) => `${port} ${isLoopback}`))].sort().join();
}

function isJudged(service: Readonly<Service> | undefined): boolean {
  if (service === undefined) return false;
  return service.stableRevisionId !== service.revisionId || service.rollouts?.at(-1)?.state === 'running';
}
