/** Describes users' changes to settings. Viewers read these sentences, so they have names but no hidden values. Pure. */
import { formatSpan, specFields, type AppliedChange, type ServiceSpec } from '#libs/model';
import { isDeepStrictEqual } from 'node:util';
import { mutes, muteTitle } from '../alerts/alert-tables.js';
import type { EventRecord } from './event-record.js';

type Described = Omit<EventRecord, 'id' | 'atMs'>;
type Fields = Record<string, unknown>;

/** The tables of settings that have no events of their own. `NAME` stands for the row's name, or else its ID. */
const titles: Record<string, string> = {
  'alerts/destination': 'Alert destination NAME',
  'api-tokens/token': 'Token NAME',
  'backup-target/target': 'The backup target',
  'certificates/account': 'The ACME account',
  'certificates/certificate': 'A certificate of the gateway',
  'cron/setting': 'The setting for swarm-cronjob labels',
  'gateway-failover/settings': "The gateway's failover",
  'gateway/settings': "The gateway's configuration",
  'logins/grant': 'The grant for NAME',
  'logins/provider': 'The provider for logins',
  'logins/rule': 'Trust rule NAME',
  'placement/rebalance': 'The setting for rebalancing',
  'previews/policy': 'The preview policy of NAME',
  'sites/traefik': 'The imported Traefik configuration',
  'volume-homes/home': 'The home of volume NAME',
};

/** Fields whose change is no event: the store's own, and the outcome of a destination's test. */
const bookkeeping = new Set(['version', 'specVersion', 'createdAtMs', 'updatedAtMs', 'failure']);

/** Returns nothing for a change without an author, which the cluster has made by itself. */
export function describeSetting(change: AppliedChange, atMs: number): Described[] {
  const { table, id, author } = change;
  if (author === undefined) return [];
  const event = (kind: string, name: string, message: string): Described[] => [
    { kind, name, level: 'info', message },
  ];
  const mute = mutes.changesIn({ changes: [change] })[0]?.after;
  if (mute) {
    const leftMs = Math.ceil((mute.untilMs - atMs) / 1_000) * 1_000;
    const what = leftMs > 0 ? `muted for ${formatSpan(leftMs)}` : 'unmuted';
    return event('mute', id, `${muteTitle(id)} were ${what} by ${author}.`);
  }
  if (change.table === 'clusters') {
    const parts = changedKeys(change.before?.spec, change.after?.spec).join(', ');
    const isRotated = !isDeepStrictEqual(change.before?.joinTokens, change.after?.joinTokens);
    const what = parts || (isRotated && 'join tokens');
    return what
      ? event('cluster', 'settings', `The cluster's settings were changed by ${author}: ${what}.`)
      : [];
  }
  const [before, after] = [change.before, change.after] as (Fields | undefined)[];
  const row = (after ?? before)!;
  const title = titles[table];
  const isChanged = changedKeys(before, after).some((key) => !bookkeeping.has(key));
  // Skip the tokens of sessions, because logging in does not change the cluster.
  if (title === undefined || !isChanged || row['isSession']) return [];
  const name = String(row['name'] ?? id);
  const verb = before ? (after ? 'changed' : 'removed') : 'added';
  return event('setting', name, `${title.replace('NAME', () => name)} was ${verb} by ${author}.`);
}

function changedKeys(before: object = {}, after: object = {}): string[] {
  const [old, current] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  return [...new Set([...current.keys(), ...old.keys()])].filter(
    (key) => !isDeepStrictEqual(old.get(key), current.get(key)),
  );
}

/** Such as `set zone=eu, removed ssd`. Empty if the labels are the same. */
export function changedLabels(
  { Labels: before }: { Labels?: Record<string, string> },
  { Labels: after = {} }: { Labels?: Record<string, string> },
): string {
  return changedKeys(before, after)
    .map((key) => (Object.hasOwn(after, key) ? `set ${key}=${after[key]}` : `removed ${key}`))
    .join(', ');
}

/** Such as `changed Env.MODE, Mounts`, named as in the service's history. The sentence already has the image. */
export function changedServiceParts(before: ServiceSpec, after: ServiceSpec): string {
  const [old, current] = [before, after].map((spec) => Object.fromEntries(specFields(spec)));
  const parts = changedKeys(old, current).filter((field) => field !== 'Image');
  return parts.length > 0 ? `changed ${parts.join(', ')}` : '';
}
