/**
 * Reports a lost quorum, when there is no leader to send alerts. Runs on every manager, with the destinations in its
 * local store. Raft accepts no writes without a quorum, and the repair often restarts this manager, so a file records
 * what was sent.
 *
 * Managers that can reach each other take turns, and exchange what they have sent. The next manager takes over if the
 * first cannot reach a destination, or is gone when the quorum returns.
 */
import { Turns } from '#libs/concurrency';
import { makeFolderSync, replaceDurably } from '#libs/files';
import type { Log } from '#libs/log';
import type { ClusterStore, NodeConfig } from '#libs/model';
import type { Problem } from '#libs/status';
import { Inject, Injectable, type OnModuleDestroy, type OnModuleInit } from '@nestjs/common';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  clockToken,
  configToken,
  historyToken,
  leadershipToken,
  logToken,
  storeToken,
  type Leadership,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../events/event-history.js';
import { HistoryExchange } from '../events/history-exchange.js';
import { beginningOf, endOf } from '../events/problem-recorder.js';
import { ProblemWatch } from '../health/problem-watch.js';
import { rebootWaitMs } from '../../cluster/sessions/node-states.js';
import { destinationMutedUntilMs, destinations, mutedUntilMs, type Destination } from './alert-tables.js';
import type { QuorumAlertsDto, QuorumMessageDto } from './alerts.dto.js';
import { AlertSender } from './alert-sender.js';
import { reminderMs, subjectOf, type Notice } from './notice.js';
import { QuorumPeers } from './quorum-peers.js';

const checkIntervalMs = 10_000;
/** Long enough for the preceding manager to notice the change and deliver its message. */
const turnMs = 60_000;

interface Outage {
  problem: Problem;
  sinceMs: number;
  endedAtMs?: number;
  /** When each destination was last notified, by destination ID. */
  sentAtMs: Record<string, number>;
}

interface Saved {
  outage?: Outage;
  resolvedAtMs?: Record<string, number>;
}

@Injectable()
export class QuorumAlarm implements OnModuleInit, OnModuleDestroy {
  readonly #file: string;
  readonly #saves = new Turns();
  /** By destination ID. Infinite while a delivery is under way. */
  readonly #notBeforeMs = new Map<string, number>();
  #outage: Outage | undefined;
  /**
   * When each destination was last notified of a recovery. Kept after the outage, for managers that come back later.
   */
  #resolvedAtMs: Record<string, number> = {};
  #timer: NodeJS.Timeout | undefined;

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(configToken) private readonly config: NodeConfig,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(logToken) private readonly log: Log,
    @Inject(ProblemWatch) private readonly watch: Pick<ProblemWatch, 'withoutLeader'>,
    @Inject(AlertSender) private readonly sender: Pick<AlertSender, 'send'>,
    @Inject(HistoryExchange) private readonly exchange: Pick<HistoryExchange, 'announce'>,
    @Inject(QuorumPeers) private readonly peers: Pick<QuorumPeers, 'ask'>,
  ) {
    this.#file = join(history.files.directory, 'quorum.json');
  }

  async onModuleInit(): Promise<void> {
    const saved = await readFile(this.#file, 'utf8')
      .then((text) => JSON.parse(text) as Saved)
      .catch(() => undefined);
    this.#outage = saved?.outage;
    this.#resolvedAtMs = saved?.resolvedAtMs ?? {};
    this.#timer = setTimeout(() => {
      void this.check()
        .catch((error: unknown) => this.log('warn', 'cannot check the quorum', { error }))
        .then(() => this.#timer?.refresh());
    }, checkIntervalMs).unref();
  }

  async onModuleDestroy(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    await this.#saves.idle();
  }

  report(): QuorumAlertsDto {
    const messages = (times: Record<string, number>, isResolved: boolean): QuorumMessageDto[] =>
      Object.entries(times).map(([destinationId, atMs]) => ({ destinationId, isResolved, atMs }));
    return {
      // Also true while there is no leader, because the asking manager may have noticed the loss before this one.
      isReporting: this.#outage !== undefined || this.leadership.leaderId() === undefined,
      sent: [...messages(this.#resolvedAtMs, true), ...messages(this.#outage?.sentAtMs ?? {}, false)],
    };
  }

  async check(): Promise<void> {
    const { leadership, store, clock } = this;
    if (this.#outage === undefined && leadership.leaderId() !== undefined) return;
    const atMs = clock.nowMs();
    // This waits for some seconds, which is enough for an ordinary election.
    await leadership.current().then(
      () => this.#noteEnd(atMs),
      () => this.#noteLoss(atMs),
    );
    const outage = this.#outage;
    if (outage === undefined) return;
    const all = [...destinations.rows(store.view()).all()].filter(({ kind }) => kind !== 'heartbeat');
    const waitMs = all.length === 0 ? 0 : await this.#askPeers(outage);
    for (const destination of all) {
      const type = this.#dueFor(destination, outage, waitMs);
      if (type !== undefined) void this.#send(destination, outage, type);
    }
    const isOwed = ({ id }: Destination): boolean =>
      id in outage.sentAtMs || this.#notBeforeMs.get(id) === Infinity;
    if (outage.endedAtMs === undefined || all.some(isOwed)) return;
    this.#outage = undefined;
    await this.#save();
  }

  /**
   * Records what the other managers have sent. Returns how long this manager must wait for those whose turn comes
   * first.
   */
  async #askPeers(outage: Outage): Promise<number> {
    const peers = await this.peers.ask();
    for (const message of peers.flatMap(({ sent }) => sent)) {
      const { destinationId: id, atMs, isResolved } = message;
      if (atMs <= this.#lastSentAtMs(outage, id)) continue;
      // A peer has reported a recovery, so the quorum has probably come back since this check began. Wait a turn.
      if (isResolved && id in outage.sentAtMs)
        this.#notBeforeMs.set(id, Math.max(this.#notBeforeMs.get(id) ?? 0, this.clock.nowMs() + turnMs));
      await this.#noteSent(outage, message);
    }
    return peers.filter(({ isAhead, isReporting }) => isAhead && isReporting).length * turnMs;
  }

  #lastSentAtMs({ sentAtMs }: Outage, id: string): number {
    return sentAtMs[id] ?? this.#resolvedAtMs[id] ?? 0;
  }

  #noteSent({ sentAtMs }: Outage, { destinationId, isResolved, atMs }: QuorumMessageDto): Promise<void> {
    delete sentAtMs[destinationId];
    (isResolved ? this.#resolvedAtMs : sentAtMs)[destinationId] = atMs;
    return this.#save();
  }

  async #noteLoss(atMs: number): Promise<void> {
    const found = (await this.watch.withoutLeader()).find(({ check }) => check === 'quorum');
    if (found === undefined) return;
    // Say whose view this is, because the other managers may still have a quorum, and their history gets this event
    // too.
    const message = `${found.message} This is the view of ${this.config.nodeName}, which may be cut off from the others.`;
    const problem = { ...found, message };
    if (this.#outage && this.#outage.endedAtMs === undefined) {
      this.#outage.problem = problem;
      return;
    }
    this.#outage = { problem, sinceMs: atMs, sentAtMs: this.#outage?.sentAtMs ?? {} };
    this.history.add(beginningOf(problem, atMs));
    await this.#save();
  }

  async #noteEnd(atMs: number): Promise<void> {
    const outage = this.#outage;
    if (outage === undefined || outage.endedAtMs !== undefined) return;
    outage.endedAtMs = atMs;
    this.history.add(endOf(beginningOf(outage.problem, outage.sinceMs), atMs));
    this.exchange.announce();
    await this.#save();
  }

  /** A lost quorum concerns every stack, so a destination's stacks do not matter. */
  #dueFor(
    { id, name, afterMs }: Readonly<Destination>,
    outage: Outage,
    waitMs: number,
  ): Notice['type'] | undefined {
    const [view, nowMs, lastMs] = [this.store.view(), this.clock.nowMs(), outage.sentAtMs[id]];
    if (nowMs < Math.max(this.#notBeforeMs.get(id) ?? 0, destinationMutedUntilMs(view, name)))
      return undefined;
    if (outage.endedAtMs !== undefined)
      return lastMs === undefined || Math.abs(nowMs - outage.endedAtMs) < waitMs ? undefined : 'resolved';
    if (mutedUntilMs(view, subjectOf(outage.problem), name) > nowMs) return undefined;
    if (lastMs !== undefined) return nowMs - lastMs >= reminderMs + waitMs ? 'reminder' : undefined;
    const isPlanned = view.managers().some(({ status }) => status.stopping === 'reboot');
    return nowMs - outage.sinceMs >= Math.max(afterMs, isPlanned ? rebootWaitMs : 0) + waitMs
      ? 'problem'
      : undefined;
  }

  async #send(destination: Readonly<Destination>, outage: Outage, type: Notice['type']): Promise<void> {
    const { clock, config, log } = this;
    const { id, name } = destination;
    const { problem, sinceMs, sentAtMs, endedAtMs: atMs = clock.nowMs() } = outage;
    this.#notBeforeMs.set(id, Infinity);
    const notice = {
      ...subjectOf(problem),
      details: [
        `This is what ${config.nodeName} sees. If only that node is cut off, the others are still working.`,
        ...problem.details,
      ],
      id: `${id}-${sentAtMs[id] ?? sinceMs}-${type}`,
      type,
      sinceMs,
      atMs,
    };
    const failure = await this.sender.send(destination, notice);
    this.#notBeforeMs.set(id, failure ? clock.nowMs() + (failure.retryAfterMs ?? 2 * checkIntervalMs) : 0);
    if (failure)
      return log('warn', 'cannot deliver an alert about the quorum', {
        destination: name,
        reason: failure.reason,
      });
    await this.#noteSent(outage, {
      destinationId: id,
      isResolved: type === 'resolved',
      // Keep the times increasing, because the previous message may be from a manager with a faster clock.
      atMs: Math.max(atMs, this.#lastSentAtMs(outage, id) + 1),
    });
  }

  /** Never rejects, because a full disk must not silence the alarm. */
  #save(): Promise<void> {
    return this.#saves
      .take(async () => {
        makeFolderSync(this.history.files.directory);
        await replaceDurably(
          this.#file,
          JSON.stringify({ outage: this.#outage, resolvedAtMs: this.#resolvedAtMs } satisfies Saved),
        );
      })
      .catch((error: unknown) => this.log('warn', 'cannot store the state of the quorum alert', { error }));
  }
}
