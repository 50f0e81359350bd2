/** Finds the mute that a user's target means. Pure. */
import { EnxameError, invalidArgument, managersWithout, stackLabel, type ClusterView } from '#libs/model';
import {
  destinations,
  everything,
  muteKinds,
  mutes,
  openAlerts,
  parseMuteId,
  type MuteKind,
} from './alert-tables.js';

export function hasStack(view: ClusterView, name: string): boolean {
  return [...view.services.all()].some(({ spec }) => spec.Labels?.[stackLabel] === name);
}

const exists = {
  service: (view, name) => view.serviceByName(name)?.spec.Name === name,
  stack: hasStack,
  node: (view, name) => [...view.nodes.all()].some(({ description }) => description.hostname === name),
  destination: (view, name) => (destinations.find(view, 'name', name)?.kind ?? 'heartbeat') !== 'heartbeat',
} satisfies Record<MuteKind, (view: ClusterView, name: string) => boolean>;

/**
 * Returns the ID under which to store a mute of the target. An active mute can be renewed even if its object is gone.
 */
export function muteToSet(view: ClusterView, target: string, nowMs: number): string {
  if (target === everything || isInForce(view, target, nowMs) || openAlerts.rows(view).get(target))
    return target;
  const { kind, name } = parseMuteId(target);
  const named = muteKinds
    .filter((each) => exists[each](view, name) || isInForce(view, `${each}:${name}`, nowMs))
    .map((each) => `${each}:${name}`);
  const meant = kind ? named.filter((id) => id === target) : named;
  if (meant.length === 0)
    throw new EnxameError(
      'not-found',
      `no ${kind ?? 'service, stack, node, open alert or destination of alerts'} is named ${name}`,
    );
  if (managersWithout(view, 'mute-kinds').length === 0) return onlyOne(name, meant);
  if (meant.length === named.length) return name;
  throw invalidArgument(
    `until every manager is upgraded, ${named.join(' and ')} can only be muted together: write ${name}`,
  );
}

export function muteToEnd(view: ClusterView, target: string, nowMs: number): string {
  if (isInForce(view, target, nowMs)) return target;
  const { kind, name } = parseMuteId(target);
  const meant = (kind ? [name] : muteKinds.map((each) => `${each}:${name}`)).filter((id) =>
    isInForce(view, id, nowMs),
  );
  if (meant.length > 0) return onlyOne(name, meant);
  throw new EnxameError(
    'not-found',
    `${target === everything ? 'the cluster as a whole' : target} is not muted: "enxame alert ls" lists the mutes`,
  );
}

function isInForce(view: ClusterView, id: string, nowMs: number): boolean {
  return (mutes.rows(view).get(id)?.untilMs ?? 0) > nowMs;
}

function onlyOne(name: string, ids: string[]): string {
  if (ids.length > 1) throw invalidArgument(`the name ${name} is ambiguous: write ${ids.join(' or ')}`);
  return ids[0]!;
}
