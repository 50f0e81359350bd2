/** Decides which messages the current problems call for. Pure. */
import type { Change, ClusterView } from '#libs/model';
import { restoreQuietUntilMs } from '#libs/restic';
import type { Problem } from '#libs/status';
import { isDeepStrictEqual } from 'node:util';
import type { Incident } from '../events/event-history.js';
import {
  destinations,
  mutedUntilMs,
  mutes,
  openAlerts,
  queuedMessages,
  queueOf,
  type Destination,
  type OpenAlert,
} from './alert-tables.js';
import { reminderMs, subjectOf, withoutPasswords, type Notice, type Subject } from './notice.js';
import { rankOf, SeverityTrend } from './severity-trend.js';

export interface AlertInput {
  view: ClusterView;
  nowMs: number;
  problems: readonly Problem[];
  incidents: readonly Incident[];
  /** Returns true if the problem may still exist although the checks do not report it now. */
  mayBeHidden(key: string): boolean;
}

/** While a destination's queue is full, further messages wait until there is room. */
export const queueLengthMax = 100;
/** Keeps one log entry small. The rest follows in the next pass. */
const changesMax = 200;
/** A problem is stored once it is this old, so that repeated leader changes cannot postpone its alert forever. */
const storedAfterMs = 30_000;
const downRank = rankOf({ severity: 'down' });
const recoveryWaitMs = ({ afterMs }: Readonly<Destination>): number => Math.min(2 * afterMs, 120_000);

/** One planner serves one term as leader. */
export class AlertPlanner {
  #seenAtMs = new Map<string, number>();
  /** Keyed by problem key, then as `OpenAlert.sentRanks`, because each destination is notified only about its own stacks. */
  #trends = new Map<string, Map<string, SeverityTrend>>();

  plan(input: AlertInput): Change[] {
    const { view, nowMs, problems } = input;
    const pass = new Pass(input);
    const causes = groupByCause(problems);
    const present = new Set(problems.map(({ key }) => key));
    const others = [...openAlerts.rows(view).all()].filter(({ id }) => !causes.has(id));
    const gone = others.filter(({ id }) => !present.has(id) && !input.mayBeHidden(id));
    this.#seenAtMs = new Map([...causes.keys()].map((key) => [key, this.#seenAtMs.get(key) ?? nowMs]));
    this.#trends = new Map([...causes.keys()].map((key) => [key, this.#trends.get(key) ?? new Map()]));

    pass.sendIncidents();
    for (const [key, group] of causes) pass.raise(group, this.#seenAtMs.get(key)!, this.#trends.get(key)!);
    // Resolve no alerts during a restore: nothing runs yet, so a problem may only seem to be gone.
    const isRestoring = restoreQuietUntilMs(view) > nowMs;
    if (!isRestoring) for (const alert of gone) pass.resolve(alert);
    for (const alert of others) {
      // Drop the unsent alert of a problem that another problem now explains. Its delay starts again when that cause is
      // gone.
      if (present.has(alert.id) && Object.keys(alert.sentAtMs).length === 0)
        pass.changes.push(openAlerts.delete(alert.id));
      else if ((isRestoring || present.has(alert.id)) && alert.goneAtMs !== undefined)
        pass.changes.push(openAlerts.patch(alert, { goneAtMs: undefined }));
    }
    for (const { id, untilMs, version } of mutes.rows(view).all())
      if (untilMs <= nowMs) pass.changes.push(mutes.delete(id, version));
    return pass.changes;
  }
}

interface Group {
  cause: Problem;
  effects: Problem[];
}

/** Groups problems by root cause. Skips planned problems and their effects. */
function groupByCause(problems: readonly Problem[]): Map<string, Group> {
  const byKey = new Map(problems.map((problem) => [problem.key, problem]));
  const groups = new Map<string, Group>();
  for (const problem of problems) {
    const chain = [problem];
    for (let next; (next = byKey.get(chain[0]!.causeKey ?? '')) && !chain.includes(next); )
      chain.unshift(next);
    if (chain.some(({ isPlanned }) => isPlanned)) continue;
    const cause = chain[0]!;
    if (!groups.has(cause.key)) groups.set(cause.key, { cause, effects: [] });
    if (problem !== cause) groups.get(cause.key)!.effects.push(problem);
  }
  return groups;
}

class Pass {
  readonly changes: Change[] = [];
  readonly #input: AlertInput;
  readonly #destinations: Readonly<Destination>[];
  readonly #lengths: Map<string, number>;

  constructor(input: AlertInput) {
    this.#input = input;
    this.#destinations = [...destinations.rows(input.view).all()].filter(({ kind }) => kind !== 'heartbeat');
    this.#lengths = new Map(this.#destinations.map(({ id }) => [id, queueOf(input.view, id).length]));
  }

  sendIncidents(): void {
    const { view, incidents } = this.#input;
    for (const destination of this.#destinations) {
      let { handledIndex } = destination;
      for (const {
        index,
        key,
        message,
        details = [],
        commands,
        service,
        stack,
        atMs,
        resolvesSinceMs,
      } of incidents) {
        if (index <= destination.handledIndex) continue;
        // Queue all incidents of one log entry together, because `handledIndex` cannot tell them apart.
        if (index > handledIndex && !this.#hasRoom(destination)) break;
        handledIndex = index;
        const quotes = destination.withLogs ? details.map(withoutPasswords) : [];
        const subject = {
          key,
          message: withoutPasswords(message),
          details: quotes,
          commands,
          service,
          stack,
        };
        if (concerns(subject, destination.stacks) && mutedUntilMs(view, subject, destination.name) <= atMs)
          this.#queue(destination, {
            ...subject,
            type: resolvesSinceMs === undefined ? 'event' : 'resolved',
            sinceMs: resolvesSinceMs ?? atMs,
            atMs,
          });
      }
      if (handledIndex !== destination.handledIndex)
        this.changes.push(destinations.patch(destination, { handledIndex }));
    }
  }

  raise({ cause, effects }: Group, seenAtMs: number, trends: Map<string, SeverityTrend>): void {
    const { view, nowMs } = this.#input;
    if (this.#destinations.length === 0 || this.changes.length >= changesMax) return;
    const stored = openAlerts.rows(view).get(cause.key);
    const sinceMs = stored?.sinceMs ?? seenAtMs;
    const subject = subjectOf(cause);
    const [sentAtMs, sentRanks] = [{ ...stored?.sentAtMs }, { ...stored?.sentRanks }];
    const namedRanks = { ...stored?.namedRanks };
    for (const destination of this.#destinations) {
      const { id, name, stacks, afterMs } = destination;
      if (cause.object.type === 'destination' && cause.object.name === name) continue;
      const affected = effects.filter((effect) => concerns(effect, stacks));
      if (!concerns(cause, stacks) && affected.length === 0) continue;
      const worst = affected.reduce((a, b) => (rankOf(b) > rankOf(a) ? b : a), cause);
      const trend = trends.get(id) ?? new SeverityTrend();
      trends.set(id, trend);
      trend.note(rankOf(worst), nowMs);
      const [lastMs, rank] = [sentAtMs[id], trend.lowestSince(nowMs - afterMs)];
      if (lastMs !== undefined) {
        // An alert stored in format 5 has no rank. Assume that the current rank was sent if the message is unchanged.
        const sent = sentRanks[id] ?? (stored?.subject.message === subject.message ? rankOf(worst) : 0);
        // A rank counts as sent if the problem had reached it by the last message, and has held it since. The sent rank
        // drops once the problem has improved, so that a relapse is reported again.
        const known = Math.max(sent, Math.min(rank, namedRanks[id] ?? 0, trend.lowestSeenSince(lastMs)));
        sentRanks[id] = Math.min(known, trend.highestSince(nowMs - recoveryWaitMs(destination)));
      }
      const outages = this.#newOutages(destination, affected, { trends, sentRanks });
      const hasNewOutage = lastMs !== undefined && outages.length > 0;
      const isWorse = hasNewOutage || (lastMs !== undefined && rank > sentRanks[id]!);
      const isDue =
        lastMs === undefined ? nowMs - sinceMs >= afterMs : !cause.isEvent && nowMs - lastMs >= reminderMs;
      // A new outage is sent despite a mute, because whoever muted the node knew only of the outages in its alert.
      const isMuted = !hasNewOutage && mutedUntilMs(view, subject, name) > nowMs;
      if (!(isDue || isWorse) || !this.#hasRoom(destination) || isMuted) continue;
      const changed = hasNewOutage ? outages.slice(0, 10) : isWorse && worst !== cause ? [worst] : [];
      const news = changed.map((each) => subjectOf(each).message);
      // Add the advice about standbys, because the advice for a dead node does not bring its databases back.
      const standbys = affected
        .filter(({ key }) => key.startsWith('standby/'))
        .slice(0, 5)
        .map((each) => subjectOf(each));
      this.#queue(destination, {
        ...subject,
        severity: worst.severity,
        details: [
          ...news,
          ...affectedLine(cause, affected),
          ...standbys.map(({ message, details }) => [message, ...details].join(' ')),
          ...subjectOf(cause, destination.withLogs).details,
        ],
        commands: [...new Set([...standbys, subject].flatMap(({ commands }) => commands))],
        type: cause.isEvent ? 'event' : lastMs === undefined || isWorse ? 'problem' : 'reminder',
        ...(isWorse && { isWorse }),
        sinceMs,
        atMs: nowMs,
      });
      sentAtMs[id] = nowMs;
      namedRanks[id] = rankOf(worst);
      for (const each of affected) if (rankOf(each) === downRank) sentRanks[`${id}/${each.key}`] = downRank;
      sentRanks[id] = Math.max(rank, lastMs === undefined ? 0 : sentRanks[id]!);
    }
    const hasChanged = !isDeepStrictEqual(
      [sentAtMs, sentRanks],
      [{ ...stored?.sentAtMs }, { ...stored?.sentRanks }],
    );
    const wasSent = !isDeepStrictEqual(sentAtMs, { ...stored?.sentAtMs });
    if (stored && (hasChanged || stored.goneAtMs !== undefined))
      this.changes.push(
        openAlerts.patch(stored, {
          ...(wasSent && { subject, namedRanks }),
          sentAtMs,
          sentRanks,
          goneAtMs: undefined,
        }),
      );
    else if (!stored && (wasSent || nowMs - sinceMs >= storedAfterMs))
      this.changes.push(openAlerts.put({ id: cause.key, subject, sinceMs, sentAtMs, sentRanks, namedRanks }));
  }

  /**
   * Returns the effects that have been down for the destination's delay and that no message has listed. Deletes those
   * that have recovered from `sentRanks`, so that a relapse is reported again.
   */
  #newOutages(
    destination: Readonly<Destination>,
    affected: readonly Problem[],
    { trends, sentRanks }: { trends: Map<string, SeverityTrend>; sentRanks: Record<string, number> },
  ): Problem[] {
    const { view, nowMs } = this.#input;
    const prefix = `${destination.id}/`;
    const effects = new Map(affected.map((effect) => [prefix + effect.key, effect]));
    const known = [...Object.keys(sentRanks), ...trends.keys()].filter((key) => key.startsWith(prefix));
    return [...new Set([...known, ...effects.keys()])].flatMap((key) => {
      const [effect, trend] = [effects.get(key), trends.get(key) ?? new SeverityTrend()];
      trends.set(key, trend);
      trend.note(rankOf(effect ?? {}), nowMs);
      if (trend.highestSince(nowMs - recoveryWaitMs(destination)) < downRank) {
        delete sentRanks[key];
        if (effect === undefined) trends.delete(key);
      }
      if (effect === undefined || key in sentRanks) return [];
      const hasLasted = trend.lowestSince(nowMs - destination.afterMs) === downRank;
      return hasLasted && mutedUntilMs(view, subjectOf(effect), destination.name) <= nowMs ? effect : [];
    });
  }

  /** Ignores mutes: every destination that was notified of a problem is notified of its end, unless it was an event. */
  resolve(alert: Readonly<OpenAlert>): void {
    if (this.changes.length >= changesMax) return;
    // Limit the time to now, because the previous leader's clock may have been ahead.
    const goneAtMs = Math.min(alert.goneAtMs ?? Infinity, this.#input.nowMs);
    const { subject, sinceMs } = alert;
    const sentAtMs: Record<string, number> = {};
    for (const destination of this.#destinations) {
      const lastMs = alert.sentAtMs[destination.id];
      if (lastMs === undefined) continue;
      if (this.#input.nowMs - goneAtMs < recoveryWaitMs(destination) || !this.#hasRoom(destination))
        sentAtMs[destination.id] = lastMs;
      else if (!subject.isEvent)
        this.#queue(destination, { ...subject, type: 'resolved', sinceMs, atMs: goneAtMs });
    }
    const left = Object.keys(sentAtMs).length;
    if (left === 0) this.changes.push(openAlerts.delete(alert.id));
    else if (left < Object.keys(alert.sentAtMs).length || goneAtMs !== alert.goneAtMs)
      this.changes.push(openAlerts.patch(alert, { sentAtMs, goneAtMs }));
  }

  #hasRoom({ id }: Readonly<Destination>): boolean {
    return this.#lengths.get(id)! < queueLengthMax && this.changes.length < changesMax;
  }

  #queue({ id }: Readonly<Destination>, notice: Omit<Notice, 'id'>): void {
    const { view, nowMs } = this.#input;
    const number = this.changes.length;
    const position = `${String(view.index).padStart(16, '0')}-${String(number).padStart(5, '0')}`;
    this.#lengths.set(id, this.#lengths.get(id)! + 1);
    this.changes.push(
      queuedMessages.put({ id: `${id}/${position}`, notice: { ...notice, id: `${id}-${nowMs}-${number}` } }),
    );
  }
}

/**
 * Returns true if the destination covers the whole cluster, or the subject is in one of its stacks. A service without a
 * stack also matches by its name's prefix, which is safe because an admin chose the destination.
 */
export function concerns(
  { service, stack }: Pick<Subject, 'service' | 'stack'>,
  stacks: readonly string[] | undefined,
): boolean {
  return (
    stacks?.some((each) => (stack === undefined ? service?.startsWith(`${each}_`) : each === stack)) ?? true
  );
}

function affectedLine(cause: Problem, effects: readonly Problem[]): string[] {
  const names = [
    ...new Set(effects.flatMap(({ service }) => (service && service !== cause.service ? service : []))),
  ];
  const more = names.length > 10 ? ` and ${names.length - 10} more` : '';
  return names.length === 0 ? [] : [`Affected services: ${names.slice(0, 10).join(', ')}${more}.`];
}
