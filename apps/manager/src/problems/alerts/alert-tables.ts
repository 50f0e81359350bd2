/** What the cluster stores about alerts. Only mutes can be written before the first destination is added. */
import { FeatureTable, type ClusterView, type ObjectMeta } from '#libs/model';
import { restoreQuietUntilMs } from '#libs/restic';
import type { Notice, Subject } from './notice.js';
import { isSilentPreview } from '../../releases/previews/preview-tables.js';

export const destinationKinds = [
  'webhook',
  'slack',
  'discord',
  'ntfy',
  'email',
  'heartbeat',
  'teams',
  'telegram',
  'mattermost',
] as const;
export type DestinationKind = (typeof destinationKinds)[number];

export interface Destination extends ObjectMeta {
  id: string;
  name: string;
  kind: DestinationKind;
  /** A secret that the API never returns. For mail, it is the SMTP server. */
  url: string;
  /** Signs a webhook's requests. */
  secret?: string;
  mail?: { from: string; to: string };
  /** If absent, the destination covers the whole cluster. */
  stacks?: string[];
  /** Messages may quote a task's last log line and its health check's output. */
  withLogs?: boolean;
  /** How long a problem must last before it is sent. */
  afterMs: number;
  /** Incidents, such as rollbacks, up to this log index have been handled. Written by the alert loop. */
  handledIndex: number;
  /**
   * Why the last delivery failed, in words that viewers may see. Written by the manager that attempted the delivery.
   */
  failure?: string | undefined;
}

export const destinations = new FeatureTable<Destination, 'name'>({
  name: 'alerts/destination',
  unique: { name: ({ name }) => name },
});

/** A problem whose alert was sent, or soon will be. Written by the alert loop. */
export interface OpenAlert extends ObjectMeta {
  /** The problem's key. */
  id: string;
  subject: Subject;
  sinceMs: number;
  /** When the last message was queued, by destination ID. */
  sentAtMs: Record<string, number>;
  /**
   * The severity rank that each destination was last notified of, by its ID, and by `ID/KEY` for each outage that the
   * problem has caused. Absent in format 5.
   */
  sentRanks?: Record<string, number>;
  /**
   * The severity rank that each destination's last message named. It moves to `sentRanks` only once it has lasted,
   * which may be under another leader.
   */
  namedRanks?: Record<string, number>;
  /** Since when the problem has been absent. Stored, so that leader changes cannot postpone the recovery message. */
  goneAtMs?: number | undefined;
}

export const openAlerts = new FeatureTable<OpenAlert>({ name: 'alerts/alert', isStatus: true });

/** Queued in the transaction that changes its alert, and deleted once delivered, so a new leader neither repeats nor forgets it. */
export interface QueuedMessage extends ObjectMeta {
  /** `DESTINATION ID/POSITION` */
  id: string;
  notice: Notice;
}

export const queuedMessages = new FeatureTable<QueuedMessage>({ name: 'alerts/message', isStatus: true });

/** Oldest first. */
export function queueOf(view: ClusterView, destinationId: string): readonly Readonly<QueuedMessage>[] {
  return queuedMessages.rows(view).startingWith(`${destinationId}/`);
}

export const everything = '*';

export interface Mute extends ObjectMeta {
  /**
   * `KIND:NAME`, a problem's key, or `everything`. A bare name, which the previous release stores, covers every kind.
   */
  id: string;
  untilMs: number;
  author: string;
}

export const mutes = new FeatureTable<Mute>({ name: 'alerts/mute' });

export const muteKinds = ['service', 'stack', 'node', 'destination'] as const;
export type MuteKind = (typeof muteKinds)[number];

export function parseMuteId(id: string): { kind?: MuteKind; name: string } {
  const kind = muteKinds.find((each) => id.startsWith(`${each}:`));
  return kind ? { kind, name: id.slice(kind.length + 1) } : { name: id };
}

/** What a mute holds back, as the subject of a sentence. */
export function muteTitle(id: string): string {
  const { kind, name } = parseMuteId(id);
  if (id === everything) return 'All alerts';
  return `Alerts ${kind === 'destination' ? 'to' : 'for'} ${kind ? `${kind} ` : ''}${name}`;
}

const idsOf = (kind: MuteKind, name: string | undefined): string[] =>
  name === undefined ? [] : [`${kind}:${name}`, name];

/** The IDs of the mutes that apply to the subject. */
export function mutingIds({ key, service, stack, node }: Subject): string[] {
  return [everything, key, ...idsOf('service', service), ...idsOf('stack', stack), ...idsOf('node', node)];
}

const latestEndMs = (view: ClusterView, ids: string[]): number =>
  Math.max(0, ...ids.map((id) => mutes.rows(view).get(id)?.untilMs ?? 0));

/** Returns when the destination's own mute ends, or 0 if it has none. Until then, nothing is delivered to it. */
export function destinationMutedUntilMs(view: ClusterView, name: string | undefined): number {
  return latestEndMs(view, idsOf('destination', name));
}

/**
 * Returns when the subject's last mute ends, or 0 if none applies. A restore of the cluster also mutes alerts for a
 * while.
 */
export function mutedUntilMs(view: ClusterView, subject: Subject, destination?: string): number {
  if (isSilentPreview(view, subject.stack)) return Number.MAX_SAFE_INTEGER;
  return Math.max(
    restoreQuietUntilMs(view),
    latestEndMs(view, mutingIds(subject)),
    destinationMutedUntilMs(view, destination),
  );
}
