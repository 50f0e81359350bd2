/** Stores the gateways' request counts, by which rollouts and deployments are judged. */
import type { Log } from '#libs/log';
import type { ClusterStore, NodeId, TrafficReport } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken, trafficToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import type { TrafficFeed } from '../../inspection/stats/traffic-feed.js';
import { PendingReports } from './pending-reports.js';

/** However many gateways and rollouts there are, they cause at most two writes a second. */
const restMs = 500;
const sweepMs = 30_000;
const pingWaitMs = 3_000;

@Injectable()
export class RequestRecorder extends LeaderLoop {
  /** A failed write loses its reports, which affects both versions equally. */
  #pending = new PendingReports();
  #sweptAtMs = 0;
  readonly #pinged = new Set<NodeId>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(trafficToken) private readonly feed: TrafficFeed,
    @Inject(EngineClient) private readonly engines: EngineClient,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'requests of rollouts',
      failure: 'cannot store the request counts of rollouts',
      retryMs: { first: restMs, max: 5_000 },
    });
  }

  protected override begin(): (() => void)[] {
    this.#pending = new PendingReports();
    return [this.feed.subscribe((nodeId, report) => this.#receive(nodeId, report))];
  }

  #receive(nodeId: NodeId, report: TrafficReport): void {
    this.#pending.add(this.store.view(), report, this.clock.nowMs());
    if (this.#pending.isEmpty) return;
    this.#pending.heardFrom(nodeId);
    for (const id of this.#pending.unheardNodes()) if (!this.#pinged.has(id)) void this.#ping(id);
    this.reconciler.kick('a gateway reported');
  }

  async #ping(nodeId: NodeId): Promise<void> {
    this.#pinged.add(nodeId);
    const answer = await this.engines
      .call(nodeId, 'HEAD', '/_ping', undefined, AbortSignal.timeout(pingWaitMs))
      .catch(() => undefined);
    this.#pinged.delete(nodeId);
    if (answer === undefined) return;
    this.#pending.heardFrom(nodeId);
    this.reconciler.kick('a node answered');
  }

  protected async run(): Promise<number> {
    const nowMs = this.clock.nowMs();
    const isSweepDue = Math.abs(nowMs - this.#sweptAtMs) >= sweepMs;
    if (isSweepDue) this.#sweptAtMs = nowMs;
    // A transaction changes a row only once, so the reports wait while old rows are swept.
    const view = this.store.view();
    const changes = isSweepDue ? this.#pending.releases.sweep(view, nowMs) : this.#pending.take(view, nowMs);
    this.wakeAt(this.#pending.isEmpty ? this.#sweptAtMs + sweepMs : nowMs + restMs);
    if (changes.length > 0) await this.store.propose(changes);
    return restMs;
  }
}
