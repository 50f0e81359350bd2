/** Stores what the gateways report about services in a canary or blue-green rollout. The leader's planner judges the stored counts. */
import type { Log } from '#libs/log';
import type { Change, ClusterStore, ServiceTraffic, TrafficReport } from '#libs/model';
import { countRequests } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken, trafficToken } from '../api/edge/providers.js';
import type { Clock } from '../clock.js';
import { LeaderLoop } from '../leader-loop.js';
import type { TrafficFeed } from '../stats/traffic-feed.js';

/** However many gateways and rollouts there are, they cause at most two writes a second. */
const restMs = 500;

@Injectable()
export class RequestRecorder extends LeaderLoop {
  /** Reports since the last write, by service. A write that fails loses them, for both versions alike. */
  #pending = new Map<string, ServiceTraffic['revisions'][]>();

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(trafficToken) private readonly feed: TrafficFeed,
    @Inject(clockToken) clock: Clock,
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
    return [this.feed.subscribe((_, report) => this.#receive(report)), () => this.#pending.clear()];
  }

  #receive(report: TrafficReport): void {
    const { services } = this.store.view();
    for (const [id, { revisions }] of Object.entries(report.services)) {
      if (services.get(id)?.rollout === undefined) continue;
      if (!this.#pending.has(id)) this.#pending.set(id, []);
      this.#pending.get(id)!.push(revisions);
      this.reconciler.kick('a gateway reported');
    }
  }

  protected async run(): Promise<number> {
    const [view, pending] = [this.store.view(), this.#pending];
    this.#pending = new Map();
    const changes = [...pending].flatMap(([id, reports]): Change[] => {
      const service = view.services.get(id);
      return service === undefined ? [] : countRequests(view, service, reports);
    });
    if (changes.length > 0) await this.store.propose(changes);
    return restMs;
  }
}
