/** Presents alerts, limited to those that the caller may see. Pure. */
import type { ClusterView, Draft } from '#libs/model';
import { hasRole, type Access } from '../../api/routing/index.js';
import { isInStacks } from '../events/event-record.js';
import {
  destinations,
  everything,
  mutedUntilMs,
  mutes,
  openAlerts,
  parseMuteId,
  queueOf,
  type Mute,
} from './alert-tables.js';
import type { AlertListDto, AlertMuteDto } from './alerts.dto.js';
import { unconfirmed } from './answers.js';

const timeOf = (ms: number): string => new Date(ms).toISOString();

export function presentAlerts(view: ClusterView, access: Access, nowMs: number): AlertListDto {
  const all = [...destinations.rows(view).all()]
    .map((destination) => ({ ...destination, queue: queueOf(view, destination.id) }))
    .sort((a, b) => a.name.localeCompare(b.name));
  const alerts = [...openAlerts.rows(view).all()]
    .filter(({ subject }) => isInStacks(subject, access.stacks))
    .map(({ id: key, subject, sinceMs, sentAtMs }) => {
      const untilMs = mutedUntilMs(view, subject);
      const told = all.filter(
        ({ id, queue, failure }) =>
          id in sentAtMs &&
          failure !== unconfirmed &&
          !queue.some(({ notice }) => notice.key === key && notice.type !== 'reminder'),
      );
      return {
        key,
        message: subject.message,
        since: timeOf(sinceMs),
        service: subject.service,
        sentTo: told.map(({ name }) => name),
        mutedUntil: untilMs > nowMs ? timeOf(untilMs) : undefined,
      };
    });
  if (access.stacks !== undefined) return { alerts, destinations: [], mutes: [] };
  return {
    alerts,
    destinations: all.map(({ name, kind, url, mail, stacks, afterMs, withLogs, queue, failure }) => ({
      name,
      kind,
      target: hasRole(access, 'admin') ? (mail?.to ?? new URL(url).host) : undefined,
      stacks,
      afterSeconds: afterMs / 1_000,
      ...(withLogs && { withLogs }),
      waiting: queue.length,
      failure,
    })),
    mutes: [...mutes.rows(view).all()]
      .filter(({ untilMs }) => untilMs > nowMs)
      .map((mute) => presentMute(view, mute)),
  };
}

export function presentMute(view: ClusterView, { id, untilMs, author }: Draft<Mute>): AlertMuteDto {
  const { kind, name } = parseMuteId(id);
  const problem = openAlerts.rows(view).get(id)?.subject.message;
  return { target: id === everything ? undefined : name, kind, problem, until: timeOf(untilMs), author };
}
