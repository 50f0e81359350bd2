/** Runs the autoscaler on the leader: feeds it the nodes' reports, and writes its decisions. */
import type { Log } from '#libs/log';
import {
  callReportKind,
  isEnxameError,
  loadReportKind,
  type CallReport,
  type Change,
  type NodeId,
  type ServiceId,
  type TaskLoad,
  type ClusterStore,
} from '#libs/model';
import { Autoscaler, scalePeriodMs, scaleSettingsOf, type Verdict } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import {
  clockToken,
  leaderStoreToken,
  logToken,
  reportsToken,
  trafficToken,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { NodeReports } from '../../cluster/sessions/node-reports.js';
import type { TrafficFeed } from '../../inspection/stats/traffic-feed.js';

const problemLengthMax = 300;

@Injectable()
export class ScalingLoop extends LeaderLoop {
  #autoscaler = new Autoscaler();

  constructor(
    @Inject(leaderStoreToken) private readonly leaderStore: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(reportsToken) private readonly reports: NodeReports,
    @Inject(trafficToken) private readonly traffic: TrafficFeed,
    @Inject(logToken) private readonly log: Log,
  ) {
    super({
      store: leaderStore,
      clock,
      log,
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
    const { leaderStore, traffic, reports, clock, log } = this;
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
    const { leaderStore, traffic, clock } = this;
    return this.#write(this.#autoscaler.plan(leaderStore.view(), traffic, clock.nowMs()));
  }

  protected override isIdle(): boolean {
    return !this.#autoscaler.hasServices;
  }

  verdictOf(id: ServiceId): Verdict | undefined {
    return this.#autoscaler.verdictOf(id);
  }

  #noteLoads(nodeId: NodeId, body: unknown): void {
    const { leaderStore, clock } = this;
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
        this.leaderStore.propose([change]).catch((error: unknown) => {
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
