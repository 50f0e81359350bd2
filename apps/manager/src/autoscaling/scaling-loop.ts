/** Runs the autoscaler on the leader: feeds it the nodes' reports, and writes its decisions. */
import {
  callReportKind,
  isEnxameError,
  loadReportKind,
  type CallReport,
  type Change,
  type NodeId,
  type ServiceId,
  type TaskLoad,
} from '#libs/model';
import { Autoscaler, scalePeriodMs, scaleSettingsOf, type Verdict } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { dependenciesToken, type ApiDependencies } from '../api/edge/providers.js';
import { LeaderLoop } from '../leader-loop.js';

const problemLengthMax = 300;

@Injectable()
export class ScalingLoop extends LeaderLoop {
  #autoscaler = new Autoscaler();

  constructor(@Inject(dependenciesToken) private readonly deps: ApiDependencies) {
    super({
      store: deps.leaderStore,
      clock: deps.clock,
      log: deps.log,
      name: 'autoscaling',
      failure: 'cannot scale services',
      retryMs: { first: scalePeriodMs, max: 5 * scalePeriodMs },
      everyMs: scalePeriodMs,
      runsAfter: (change) =>
        change.table === 'services' &&
        change.after !== undefined &&
        this.isIdle() &&
        scaleSettingsOf(change.after.spec) !== undefined,
    });
  }

  protected override begin(): (() => void)[] {
    const { leaderStore, traffic, reports, clock, log } = this.deps;
    this.#autoscaler = new Autoscaler();
    // A failed write is retried with the node's next report.
    const wake = (changes: readonly Change[]): void =>
      void this.#write(changes).catch((error: unknown) =>
        log('warn', 'cannot start a service that was scaled to zero', { error }),
      );
    return [
      reports.subscribe(loadReportKind, (nodeId, body) => this.#noteLoads(nodeId, body)),
      reports.subscribe(callReportKind, (_nodeId, body) =>
        wake(this.#autoscaler.noteCalls(leaderStore.view(), (body ?? {}) as CallReport, clock.nowMs())),
      ),
      traffic.subscribe((_nodeId, report) =>
        wake(this.#autoscaler.noteTraffic(leaderStore.view(), report, clock.nowMs())),
      ),
    ];
  }

  protected run(): Promise<void> {
    const { leaderStore, traffic, clock } = this.deps;
    return this.#write(this.#autoscaler.plan(leaderStore.view(), traffic, clock.nowMs()));
  }

  protected override isIdle(): boolean {
    return !this.#autoscaler.hasServices;
  }

  verdictOf(id: ServiceId): Verdict | undefined {
    return this.#autoscaler.verdictOf(id);
  }

  #noteLoads(nodeId: NodeId, body: unknown): void {
    const { leaderStore, clock } = this.deps;
    const { tasks } = leaderStore.view();
    for (const [id, load] of Object.entries(body ?? {})) {
      const task = tasks.get(id);
      if (task?.nodeId === nodeId) this.#autoscaler.noteLoad(task.id, decodeLoad(load), clock.nowMs());
    }
  }

  /** Ignores conflicts: a service that has changed meanwhile gets a new decision later. */
  async #write(changes: readonly Change[]): Promise<void> {
    await Promise.all(
      changes.map((change) =>
        this.deps.leaderStore.propose([change]).catch((error: unknown) => {
          if (!isEnxameError(error) || !['version-mismatch', 'not-found'].includes(error.code)) throw error;
        }),
      ),
    );
  }
}

/** Treats a malformed value as a missing sample. */
function decodeLoad(sent: unknown): TaskLoad {
  const { cpuMillicores, memoryBytes, value, problem } = (sent ?? {}) as Record<keyof TaskLoad, unknown>;
  const amount = (each: unknown) =>
    Number.isFinite(each) && (each as number) >= 0 ? (each as number) : undefined;
  return {
    cpuMillicores: amount(cpuMillicores),
    memoryBytes: amount(memoryBytes),
    value: amount(value),
    problem: typeof problem === 'string' ? problem.slice(0, problemLengthMax) : undefined,
  };
}
