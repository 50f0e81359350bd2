/**
 * Sends heartbeats, and the queued messages in order. Each destination has its own lane, so a slow destination does not
 * delay the others.
 */
import type { Log } from '#libs/log';
import { backoffMs, type ClusterStore } from '#libs/model';
import { Inject, Injectable } from '@nestjs/common';
import {
  clockToken,
  historyToken,
  leadershipToken,
  leaderStoreToken,
  logToken,
  storeToken,
  type Leadership,
} from '../../api/edge/providers.js';
import type { Clock } from '../../timing/clock.js';
import type { EventHistory } from '../events/event-history.js';
import { LeaderLoop } from '../../timing/leader-loop.js';
import {
  destinationMutedUntilMs,
  destinations,
  mutes,
  queuedMessages,
  queueOf,
  type Destination,
} from './alert-tables.js';
import { AlertSender } from './alert-sender.js';
import { unconfirmed } from './answers.js';
import type { Notice } from './notice.js';

const heartbeatIntervalMs = 60_000;
const retryMs = { first: 2_000, max: 60_000 };
/** A message is dropped after this many rejections, so that it does not block those behind it. */
const rejectionsMax = 5;

interface Lane {
  isBusy: boolean;
  notBeforeMs: number;
  pauseMs?: number;
  failures: number;
  rejections: number;
  /** If deleting a delivered message fails, only the deletion is repeated. */
  deliveredId?: string;
}

@Injectable()
export class DeliveryLoop extends LeaderLoop {
  readonly #lanes = new Map<string, Lane>();

  constructor(
    @Inject(storeToken) private readonly store: ClusterStore,
    @Inject(leaderStoreToken) private readonly leaderStore: ClusterStore,
    @Inject(clockToken) private readonly clock: Clock,
    @Inject(leadershipToken) private readonly leadership: Leadership,
    @Inject(historyToken) private readonly history: EventHistory,
    @Inject(logToken) private readonly log: Log,
    @Inject(AlertSender) private readonly sender: AlertSender,
  ) {
    super({
      store,
      clock,
      log,
      name: 'alert delivery',
      failure: 'cannot deliver alerts',
      runsAfter: ({ table }) => [queuedMessages, destinations, mutes].some(({ name }) => name === table),
    });
  }

  protected async run(): Promise<void> {
    const { leaderStore, clock } = this;
    const view = leaderStore.view();
    const isRemoved = (id: string): boolean => destinations.rows(view).get(id) === undefined;
    const waits: number[] = [];
    for (const id of this.#lanes.keys()) if (isRemoved(id)) this.#lanes.delete(id);
    for (const destination of destinations.rows(view).all()) {
      const { id, kind, failure } = destination;
      const lane = this.#lanes.get(id) ?? { isBusy: false, notBeforeMs: 0, failures: 0, rejections: 0 };
      this.#lanes.set(id, lane);
      if (lane.isBusy || (kind !== 'heartbeat' && queueOf(view, id).length === 0)) continue;
      // A clock that is set back must not lengthen the pause.
      lane.notBeforeMs = Math.min(lane.notBeforeMs, clock.nowMs() + (lane.pauseMs ?? 0));
      const hasPassedTest = lane.failures > 0 && failure === undefined;
      const mutedUntilMs = kind === 'heartbeat' ? 0 : destinationMutedUntilMs(view, destination.name);
      if (mutedUntilMs > clock.nowMs()) waits.push(mutedUntilMs);
      else if (lane.notBeforeMs > clock.nowMs() && !hasPassedTest) waits.push(lane.notBeforeMs);
      else void this.#advance(destination, lane);
    }
    this.wakeAt(waits.length === 0 ? undefined : Math.min(...waits));
    const orphans = [...queuedMessages.rows(view).all()].filter(({ id }) => isRemoved(id.split('/')[0]!));
    if (orphans.length > 0) await leaderStore.propose(orphans.map(({ id }) => queuedMessages.delete(id)));
  }

  async #advance(destination: Readonly<Destination>, lane: Lane): Promise<void> {
    const { clock, log } = this;
    lane.isBusy = true;
    const pauseMs = await this.#sendNext(destination, lane).catch((error: unknown) => {
      log('warn', 'cannot record the delivery of an alert', { destination: destination.name, error });
      lane.failures = 0;
      return retryMs.first;
    });
    lane.notBeforeMs = clock.nowMs() + pauseMs;
    lane.pauseMs = pauseMs;
    lane.isBusy = false;
    this.reconciler.kick('a delivery ended');
  }

  /** Returns the pause before the lane's next delivery. */
  async #sendNext(destination: Readonly<Destination>, lane: Lane): Promise<number> {
    const { store, leadership } = this;
    // Confirm the quorum first. A partitioned leader must not duplicate its successor's messages, or send a heartbeat
    // that says that all is well.
    await leadership.current();
    const [message] = queueOf(store.view(), destination.id);
    if (!this.reconciler.isOn || (!message && destination.kind !== 'heartbeat')) return 0;
    const isDelivered = message !== undefined && message.id === lane.deliveredId;
    const failure = isDelivered ? undefined : await this.sender.send(destination, message?.notice);
    const isSent = !failure || failure.mayBePosted === true;
    if (isSent) lane.deliveredId = message?.id;
    lane.failures = isSent ? 0 : lane.failures + 1;
    lane.rejections = failure?.isRejected ? lane.rejections + 1 : 0;
    // If only the deletion is being retried, nothing was sent, so keep the record that the delivery was unconfirmed.
    const changes =
      isDelivered && destination.failure === unconfirmed
        ? []
        : this.sender.outcomeChanges(destination.id, failure);
    if (message && (isSent || lane.rejections >= rejectionsMax)) {
      if (!isSent) this.#recordDrop(destination, message.notice);
      lane.rejections = 0;
      changes.push(queuedMessages.delete(message.id));
    }
    // Bypass `leaderStore`: the outcome must be stored even if this manager's term has ended meanwhile.
    if (changes.length > 0) await store.propose(changes);
    if (isSent) return message ? 0 : heartbeatIntervalMs;
    return Math.max(failure.retryAfterMs ?? 0, backoffMs(retryMs, lane.failures));
  }

  #recordDrop({ name }: Readonly<Destination>, notice: Notice): void {
    const { history, clock } = this;
    const message = `An alert was dropped because ${name} keeps rejecting it: ${notice.message}`;
    history.add({ id: notice.id, atMs: clock.nowMs(), kind: 'destination', name, level: 'problem', message });
  }
}
