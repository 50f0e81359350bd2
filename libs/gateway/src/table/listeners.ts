/**
 * The port and protocol belong to the program that a task runs, so during an update each task keeps those of its own
 * revision.
 */
import type { GatewayEndpoint, Listener, Target } from '../contract.js';
import type { Declaration } from '../labels/declaration.js';

export function listenerKey({ port, protocol }: Listener): string {
  return `${protocol}-${port ?? 'exposed'}`;
}

/**
 * Returns the target as it applies to one task. This is the same object unless the task has a different port or
 * protocol.
 */
export function targetFor(target: Target, { listeners }: Pick<GatewayEndpoint, 'listeners'>): Target {
  const own = listeners?.[listenerKey(target)];
  return own === undefined ? target : { ...target, port: own.port, protocol: own.protocol };
}

/** `GatewayEndpoint.listeners` for the tasks of a revision whose labels declared `earlier`. */
export function changedListeners(current: Declaration, earlier: Declaration): GatewayEndpoint['listeners'] {
  const [now, before] = [listenersOf(current), listenersOf(earlier)];
  // If each version has exactly one listener, treat them as the same, even if the update renames the route.
  const only = onlyListener(now) && onlyListener(before);
  // Routes with the same listener share an entry, so a route that moves to one must not redirect those already there.
  const kept = [...now].flatMap(([name, listener]) => {
    const old = before.get(name);
    return old && listenerKey(old) === listenerKey(listener) ? listenerKey(listener) : [];
  });
  const changed = [...now].flatMap(([name, listener]): [string, Listener][] => {
    const old = before.get(name) ?? only;
    if (old === undefined || [listenerKey(old), ...kept].includes(listenerKey(listener))) return [];
    return [[listenerKey(listener), { protocol: old.protocol, ...(old.port && { port: old.port }) }]];
  });
  return changed.length > 0 ? Object.fromEntries(changed) : undefined;
}

/** True if one of the declared routes leads to this port, in this protocol. */
export function hasListener(declaration: Declaration, listener: Listener): boolean {
  return listenerKeysOf(declaration).includes(listenerKey(listener));
}

export function listenerKeysOf(declaration: Declaration): string[] {
  return [...new Set([...listenersOf(declaration).values()].map(listenerKey))].sort();
}

function listenersOf({ routes, services }: Declaration): Map<string, Listener> {
  const listeners = new Map<string, Listener>();
  // Key the listeners by rule, because a route's name may contain its port and so change with it.
  for (const { rules, target } of routes)
    if (typeof target === 'object') for (const { text } of rules) listeners.set(`rule ${text}`, target);
  for (const [name, { value }] of services) if (value !== undefined) listeners.set(`service ${name}`, value);
  return listeners;
}

function onlyListener(listeners: ReadonlyMap<string, Listener>): Listener | undefined {
  const all = [...listeners.values()];
  return new Set(all.map(listenerKey)).size === 1 ? all[0] : undefined;
}
