/** Stores what the gateways report about services in a canary or blue-green rollout. The leader's planner judges the stored counts. */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import type { Change, ClusterStore, ServiceTraffic, TrafficReport } from '#libs/model';
import { countRequests } from '#libs/orchestrator';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, leaderStoreToken, logToken, trafficToken } from '../api/edge/providers.js';
import { LeaderLoop } from '../api/routing/index.js';
import type { Clock } from '../clock.js';
import type { Duty } from '../leader-duties.js';
import type { TrafficFeed } from '../stats/traffic-feed.js';

/** However many gateways and rollouts there are, they cause at most two writes a second. */
const restMs = 500;

@Injectable()
@LeaderLoop()
export class RequestRecorder implements Duty {
  readonly reconciler: Reconciler;
  /** Reports since the last write, by service. A write that fails loses them, for both versions alike. */
  #pending = new Map<string, ServiceTraffic['revisions'][]>();
  #unsubscribe: (() => void) | undefined;

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(trafficToken) private readonly feed: TrafficFeed,
    @Inject(clockToken) clock: Clock,
    @Inject(logToken) log: Log,
  ) {
    this.reconciler = new Reconciler({
      name: 'requests of rollouts',
      run: () => this.#write(),
      retryMs: { first: restMs, max: 5_000 },
      failed: (error) => log('warn', 'cannot store the request counts of rollouts', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  start(): void {
    this.reconciler.start();
    this.#unsubscribe = this.feed.subscribe((_, report) => this.#receive(report));
  }

  stop(): Promise<void> {
    this.#unsubscribe?.();
    this.#pending.clear();
    return this.reconciler.stop();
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

  async #write(): Promise<number> {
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
