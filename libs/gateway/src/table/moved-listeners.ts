/** Compares where the routes of two specs lead. */
import { memoized, type ServiceSpec } from '#libs/model';
import { widestSetup } from '../labels/traefik-setup.js';
import { changedListeners, listenerKeysOf } from './listeners.js';
import { declarationOf } from './service-facts.js';

const declared = memoized((spec: ServiceSpec) =>
  declarationOf(spec, { readsTraefikLabels: true, traefik: widestSetup }),
);

/** True if a route gets another port or protocol, or one is added or removed, under any settings of the gateway. */
export function movesListeners(from: ServiceSpec, to: ServiceSpec): boolean {
  const [before, after] = [declared(from), declared(to)];
  return (
    listenerKeysOf(before).join() !== listenerKeysOf(after).join() ||
    changedListeners(after, before) !== undefined
  );
}
