/** Advances the open deployments, and deletes the history of removed stacks. */
import { inTimeSlices } from '#libs/concurrency';
import type { Log } from '#libs/log';
import { errorCodeOf, type ClusterStore, type IdSource } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import { clockToken, idSourceToken, leaderStoreToken, logToken } from '../../api/edge/providers.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import { NodeVolumes } from '../../data/volumes/node-volumes.js';
import type { Clock } from '../../timing/clock.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import { askCheck } from '../../traffic/ask-check.js';
import { deployments, historyOf, isOpen, latestDeployments } from './deployment-table.js';
import { detachSnapshots, isAbandoned } from './history.js';
import { planDeployment, type Watches } from './plan-deployment.js';
import { SuccessorImages } from './successors.js';
import { FinalChecks } from './final-checks.js';

const restMs = 20;
/**
 * How often the deployments of removed stacks are deleted. The last one is kept at least this long, so that a client
 * can read its outcome.
 */
const sweepMs = 60_000;

@Injectable()
export class DeploymentLoop extends LeaderLoop {
  /**
   * Keyed by the ID of each open deployment. A new leader restarts the timers, so it never depends on another machine's
   * clock.
   */
  #watches = new Map<string, Watches>();
  #sweptAtMs = 0;
  #clockSteps = 0;
  readonly #checks = new FinalChecks(
    (view, service) => askCheck(this.client, view, service),
    () => this.reconciler.kick('a check has been answered'),
  );
  readonly #images = new SuccessorImages({ ask: (call) => this.nodes.ask(call) }, () =>
    this.reconciler.kick('a pull has ended'),
  );

  constructor(
    @Inject(leaderStoreToken) private readonly store: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(idSourceToken) private readonly newId: IdSource,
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
    this.#watches.clear();
    return [];
  }

  /** Restarts the timers if the clock was set, as a change of leader does. */
  #followClock(): void {
    const steps = this.clock.countSteps?.() ?? 0;
    if (steps !== this.#clockSteps) for (const id of this.#watches.keys()) this.#watches.set(id, new Map());
    this.#clockSteps = steps;
  }

  protected override isIdle(): boolean {
    return this.#watches.size === 0;
  }

  protected async run(): Promise<number> {
    const startedAtMs = this.clock.nowMs();
    const open = [...deployments.rows(this.store.view()).all()].filter(isOpen);
    this.#watches = new Map(open.map(({ id }) => [id, this.#watches.get(id) ?? new Map()]));
    // An error in one stack must not block the others.
    const errors: unknown[] = [];
    for (const { id } of open) await this.#advance(id).catch((error: unknown) => errors.push(error));
    await this.#sweep();
    if (errors.length > 0) throw errors[0];
    // Rest about as long as this run took, so that a large deployment leaves the leader time for other work.
    return Math.max(restMs, Math.min(this.clock.nowMs() - startedAtMs, 10 * restMs));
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
      checks: this.#checks,
      images: this.#images,
    };
    const { changes, watches } = await inTimeSlices(
      planDeployment(input, deployment, this.#watches.get(id) ?? new Map()),
    );
    try {
      if (changes.length > 0) await this.store.propose(changes);
      this.#watches.set(id, watches);
    } catch (error) {
      // Another write changed the service first. That change triggers the loop's next run.
      if (errorCodeOf(error) !== 'version-mismatch') throw error;
    }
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
