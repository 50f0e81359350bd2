/** Records in the history when each problem began and ended. A new leader reads the open problems from the history. */
import type { Log } from '#libs/log';
import type { ClusterStore, NodeConfig } from '#libs/model';
import type { Problem } from '#libs/status';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, configToken, historyToken, logToken, storeToken } from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { ProblemWatch } from '../health/problem-watch.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { EventHistory } from './event-history.js';
import { shortened, type EventRecord } from './event-record.js';
import { HistoryExchange } from './history-exchange.js';
import { openProblems } from './open-problems.js';

/**
 * A change must last this long to be recorded. This skips what only one check saw, such as tasks that were just
 * starting.
 */
const steadyMs = 5_000;

@Injectable()
export class ProblemRecorder extends LeaderLoop {
  #termBeganAtMs = 0;
  #open: Map<string, EventRecord> | undefined;
  /** The time since which each problem's presence has differed from `#open`. */
  #changedAtMs = new Map<string, number>();

  constructor(
    @Inject(storeToken) store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(logToken) log: Log,
    @Inject(ProblemWatch) private readonly watch: ProblemWatch,
    @Inject(HistoryExchange) private readonly exchange: HistoryExchange,
  ) {
    super({
      store,
      clock,
      log,
      name: 'problem history',
      failure: 'cannot record problems',
      mayOutlastTerm: true,
    });
  }

  protected override begin(): (() => void)[] {
    this.#termBeganAtMs = this.clock.nowMs();
    this.#open = undefined;
    this.#changedAtMs.clear();
    return [this.watch.subscribe(() => this.reconciler.kick('problems were checked'))];
  }

  protected async run(): Promise<void> {
    if (this.watch.current() === undefined) return;
    if (this.#open === undefined) this.#recordTerm();
    const open = (this.#open ??= await this.#readOpen());
    // Skip rollbacks, failed runs and reboots, which are already recorded as events.
    const problems = this.watch
      .current()
      ?.filter(({ isEvent, isPlanned, key }) => open.has(key) || !(isEvent || isPlanned));
    if (problems === undefined) return;
    const present = new Map(problems.map((problem) => [problem.key, problem]));
    const changed = [
      ...[...present.keys()].filter((key) => !open.has(key)),
      ...[...open.keys()].filter((key) => !present.has(key) && !this.watch.mayBeHidden(key)),
    ];
    const nowMs = this.clock.nowMs();
    this.#changedAtMs = new Map(changed.map((key) => [key, this.#changedAtMs.get(key) ?? nowMs]));
    for (const [key, atMs] of this.#changedAtMs) {
      if (nowMs - atMs < steadyMs) continue;
      const began = open.get(key);
      const record = began ? endOf(began, atMs) : beginningOf(present.get(key)!, atMs);
      if (began) open.delete(key);
      else open.set(key, record);
      this.#changedAtMs.delete(key);
      this.history.add(record);
      this.exchange.announce();
    }
  }

  /** Records the change of leader, which may be the only trace of a restart of the managers. */
  #recordTerm(): void {
    const [name, atMs] = [this.config.nodeName, this.#termBeganAtMs];
    const message = `Node ${name} became the leader.`;
    this.history.add({
      id: `${atMs}-leader`,
      atMs,
      kind: 'node',
      name,
      node: name,
      level: 'info',
      message,
    });
    this.exchange.announce();
  }

  async #readOpen(): Promise<Map<string, EventRecord>> {
    // Ignore errors, because the old leader may be gone permanently.
    await this.exchange.fetch().catch(() => undefined);
    return openProblems(this.history);
  }
}

export function beginningOf(
  { key, object, message, details, service, stack }: Problem,
  atMs: number,
): EventRecord {
  return {
    id: `${atMs}-${key}`,
    atMs,
    kind: 'problem',
    name: object.name,
    level: 'problem',
    message: shortened(message, 1_000),
    details: details.slice(0, 10).map((line) => shortened(line, 500)),
    service,
    stack,
    node: object.type === 'node' ? object.name : undefined,
    problemKey: key,
  };
}

export function endOf({ details: _details, ...began }: EventRecord, atMs: number): EventRecord {
  return {
    ...began,
    id: `${began.id}-resolved`,
    // Keep the end after the beginning, which a manager with a faster clock may have recorded.
    atMs: Math.max(atMs, began.atMs + 1),
    level: 'resolved',
    message: `Resolved: ${began.message}`,
  };
}
