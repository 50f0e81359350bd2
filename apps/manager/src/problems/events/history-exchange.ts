/**
 * Fills the gaps in the managers' copies of the history: problems, which only one manager records, and events from
 * before a manager joined or while it was down. Managers only pull records, and never push them. The exchange runs only
 * when a gap may have appeared.
 */
import { Reconciler } from '#libs/concurrency';
import type { Log } from '#libs/log';
import { EnxameError, managerOfNode, type Node, type NodeId, type ClusterStore } from '#libs/model';
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { clockToken, historyToken, logToken, storeToken } from '../../api/edge/providers.js';
import { SelfNode } from '../../api/edge/self-node.js';
import { callNode } from '../../api/engine/ask-node.js';
import { EngineClient } from '../../api/engine/engine-client.js';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from './event-history.js';
import { isEventRecord } from './event-record.js';
import type { EventHourDto, EventHoursDto } from './history.dto.js';

const answerWaitMs = 10_000;

@Injectable()
export class HistoryExchange implements OnModuleInit, OnModuleDestroy {
  readonly #reconciler: Reconciler;
  /**
   * By manager and hour: the digest that was last fetched. It is not fetched again, because copies that were truncated
   * at a limit never become equal.
   */
  readonly #fetched = new Map<NodeId, Record<string, string>>();
  /** The managers that have not been notified of this manager's latest records. */
  readonly #untold = new Set<NodeId>();
  #unwatch: (() => void) | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(clockToken) clock: Clock,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(logToken) log: Log,
    @Inject(EngineClient) private readonly client: EngineClient,
    @Inject(SelfNode) private readonly self: SelfNode,
  ) {
    this.#reconciler = new Reconciler({
      name: 'history exchange',
      run: () => this.fetch().then(() => 1_000),
      retryMs: { first: 2_000, max: 15_000 },
      failed: (error) => log('debug', 'cannot fetch the events of another manager', { error }),
      nowMs: () => clock.nowMs(),
    });
  }

  onModuleInit(): void {
    this.#reconciler.start();
    this.announce();
    this.#unwatch = this.store.watch(({ changes }) => {
      if (changes.some((each) => each.table === 'nodes' && hasCopy(each.after) && !hasCopy(each.before)))
        this.announce();
    });
  }

  onModuleDestroy(): void {
    this.#unwatch?.();
    // Do not wait: an unresponsive manager must not delay the shutdown.
    void this.#reconciler.stop();
  }

  /** Makes the other managers fetch this one's records. */
  announce(): void {
    for (const { id } of this.store.view().managers()) this.#untold.add(id);
    this.fetchSoon();
  }

  fetchSoon(): void {
    this.#reconciler.kick('a manager has new events');
  }

  /** Rejects if any manager did not answer, after fetching from the rest. */
  async fetch(): Promise<void> {
    const view = this.store.view();
    const others = view.managers().filter((node) => hasCopy(node) && node.id !== this.self.idIn(view));
    const results = await Promise.allSettled(others.map(({ id }) => this.#fetchFrom(id)));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  async #fetchFrom(nodeId: NodeId): Promise<void> {
    const { history } = this;
    const hasNews = this.#untold.delete(nodeId);
    const { digests } = await this.#get<EventHoursDto>(nodeId, `?hasNews=${hasNews}`).catch(
      (error: unknown) => {
        if (hasNews) this.#untold.add(nodeId);
        throw error;
      },
    );
    await history.flush();
    const own = await history.files.digests();
    for (const [hour, digest] of Object.entries(digests)) {
      if (digest === own[hour] || digest === this.#fetched.get(nodeId)?.[hour]) continue;
      const { records } = await this.#get<EventHourDto>(nodeId, `/${hour}`);
      if (!this.#reconciler.isOn) return;
      await history.files.add(records.filter(isEventRecord).reverse());
    }
    this.#fetched.set(nodeId, digests);
  }

  async #get<Answer>(nodeId: NodeId, rest: string): Promise<Answer> {
    const path = `${managerOfNode}/enxame/v1/events/hours${rest}`;
    const { status, body } = await callNode(this.client, nodeId, path, answerWaitMs);
    if (status !== 200) throw new EnxameError('unavailable', `manager ${nodeId} returned status ${status}`);
    return body as Answer;
  }
}

function hasCopy(node: Readonly<Node> | undefined): boolean {
  return (
    node?.manager !== undefined && node.manager.reachability !== 'unreachable' && node.status.state !== 'down'
  );
}
