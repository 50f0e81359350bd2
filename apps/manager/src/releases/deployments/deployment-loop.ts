/** Advances the open deployments, and deletes the history of removed stacks. */
import type { Log } from '#libs/log';
import { errorCodeOf, type ClusterStore, type IdSource, type Rollout, type ServiceId } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import {
  clockToken,
  idSourceToken,
  leaderStoreToken,
  logToken,
  trafficToken,
} from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import type { TrafficFeed } from '../../inspection/stats/traffic-feed.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { askPorts } from '../../traffic/gateway/route-listeners.js';
import { BackEndChecks } from './back-end-checks.js';
import { deployments, historyOf, isOpen, latestDeployments } from './deployment-table.js';
import { failingSites, planFailingSites } from './failing-sites.js';
import { planFailingUndo } from './failing-undo.js';
import { planFailingUpdate } from './failing-update.js';
import { detachSnapshots, isAbandoned } from './history.js';
import { planDeployment, type Watches } from './plan-deployment.js';
import { RootAnswers } from './root-answers.js';
import { RecentRequests } from './recent-requests.js';
import { SuccessorImages } from './successors.js';
import type { Requests } from './request-outcome.js';

const restMs = 20;
/**
 * How often the deployments of removed stacks are deleted. The last one is kept at least this long, so that a client
 * can read its outcome.
 */
const sweepMs = 60_000;

/** True if any request may change what the rollout knows of its version. */
const isJudged = (rollout: Readonly<Rollout> | undefined): boolean =>
  rollout?.state === 'running' || rollout?.failsRequests === true;

@Injectable()
export class DeploymentLoop extends LeaderLoop {
  /**
   * Keyed by the ID of each open deployment. A new leader restarts the timers, so it never depends on another machine's
   * clock.
   */
  #watches = new Map<string, Watches>();
  #requests = new RecentRequests(0);
  /** The services that have had a failed request, or any during a rollout, since the last run. */
  #suspects = new Set<ServiceId>();
  #sweptAtMs = 0;
  #clockSteps = 0;
  readonly #backEnds = new BackEndChecks((task, greetings) => askPorts(this.client, task, greetings));
  readonly #answers = new RootAnswers(
    (task, greetings) => askPorts(this.client, task, greetings),
    () => this.reconciler.kick('a web server has answered'),
  );
  readonly #images = new SuccessorImages({ ask: (call) => this.nodes.ask(call) }, () =>
    this.reconciler.kick('a pull has ended'),
  );

  get requests(): Requests {
    return this.#requests;
  }

  get answers(): RootAnswers {
    return this.#answers;
  }

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
    @Inject(trafficToken) private readonly traffic: TrafficFeed,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(NodeVolumes) private readonly nodes: NodeVolumes,
    @Inject(logToken) log: Log,
  ) {
    super({
      store,
      clock,
      log,
      name: 'deployments',
      failure: 'cannot advance a deployment',
      everyMs: 500,
      retryMs: { first: 100, max: 5_000 },
      runsAfter: ({ table }) => table === deployments.name || !this.isIdle(),
    });
  }

  protected override begin(): (() => void)[] {
    this.#forgetTimes();
    return [
      this.traffic.subscribe((nodeId, report) => {
        this.#followClock();
        this.#requests.add(this.store.view(), nodeId, report, this.clock.nowMs());
        const failing = failingSites.rows(this.store.view());
        for (const [id, { revisions = {} }] of Object.entries(report.services))
          if (
            failing.get(id) ||
            isJudged(this.store.view().services.get(id)?.rollouts?.at(-1)) ||
            Object.values(revisions).some(
              ({ requests, errors, abandoned, missing }) =>
                errors || abandoned || (missing && missing === requests),
            )
          )
            this.#suspects.add(id as ServiceId);
        if (this.#suspects.size > 0) this.reconciler.kick('requests have failed');
      }),
    ];
  }

  #forgetTimes(): void {
    for (const id of this.#watches.keys()) this.#watches.set(id, new Map());
    this.#requests = new RecentRequests(this.clock.nowMs());
  }

  /** A clock that was set is like another leader's. */
  #followClock(): void {
    const steps = this.clock.countSteps?.() ?? 0;
    if (steps !== this.#clockSteps) this.#forgetTimes();
    this.#clockSteps = steps;
  }

  protected override isIdle(): boolean {
    return this.#watches.size === 0;
  }

  protected async run(): Promise<number> {
    const open = [...deployments.rows(this.store.view()).all()].filter(isOpen);
    this.#watches = new Map(open.map(({ id }) => [id, this.#watches.get(id) ?? new Map()]));
    // An error in one stack must not block the others.
    const errors: unknown[] = [];
    for (const { id } of open) await this.#advance(id).catch((error: unknown) => errors.push(error));
    for (const id of this.#suspects)
      await this.#judgeByHand(id).catch((error: unknown) => errors.push(error));
    await this.#storeFailingSites();
    await this.#sweep();
    if (errors.length > 0) throw errors[0];
    return restMs;
  }

  async #judgeByHand(id: ServiceId): Promise<void> {
    const input = {
      view: this.store.view(),
      nowMs: this.clock.nowMs(),
      newId: this.newId,
      requests: this.#requests,
    };
    const changes = [...planFailingUndo(input, id), ...planFailingUpdate(input, id)];
    if (changes.length > 0) await this.store.propose(changes);
  }

  async #advance(id: string): Promise<void> {
    const view = this.store.view();
    const deployment = deployments.rows(view).get(id);
    if (deployment === undefined || !isOpen(deployment)) return;
    this.#followClock();
    const input = {
      view,
      nowMs: this.clock.nowMs(),
      newId: this.newId,
      requests: this.#requests,
      backEnds: this.#backEnds,
      answers: this.#answers,
      images: this.#images,
    };
    const { changes, watches } = planDeployment(input, deployment, this.#watches.get(id) ?? new Map());
    try {
      if (changes.length > 0) await this.store.propose(changes);
      if (input.requests === this.#requests) this.#watches.set(id, watches);
    } catch (error) {
      // Another write changed the service first. That change triggers the loop's next run.
      if (errorCodeOf(error) !== 'version-mismatch') throw error;
    }
  }

  async #storeFailingSites(): Promise<void> {
    const input = { view: this.store.view(), nowMs: this.clock.nowMs(), requests: this.#requests };
    const changes = planFailingSites(input, this.#suspects);
    this.#suspects.clear();
    if (changes.length > 0) await this.store.propose(changes);
  }

  async #sweep(): Promise<void> {
    const [view, nowMs] = [this.store.view(), this.clock.nowMs()];
    if (Math.abs(nowMs - this.#sweptAtMs) < sweepMs) return;
    this.#sweptAtMs = nowMs;
    const changes = latestDeployments(view)
      .filter(
        (row) => !isOpen(row) && nowMs - row.updatedAtMs > sweepMs && isAbandoned(view, row.stack, nowMs),
      )
      .flatMap(({ stack }) => [
        ...historyOf(view, stack).map(({ id, version }) => deployments.delete(id, version)),
        ...detachSnapshots(view, stack),
      ]);
    if (changes.length > 0) await this.store.propose(changes);
  }
}
