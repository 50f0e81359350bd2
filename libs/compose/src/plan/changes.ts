/**
 * The parts of this library that the manager needs to compare specs. The manager imports only this file, so it does not
 * load the YAML parser.
 */
import { isJob, memoized, serviceLabels, settingsOf, stackLabel, type ServiceSpec } from '#libs/model';
import { mountedDataOf, replicasMaxOf, sharableDataOf } from '../convert/service-data.js';
import { claimsVolume, writes } from './data.js';
import { lostGuards, lostPortGuards } from './label-consequences.js';
import {
  gainsRequests,
  hasSiteThatLacks,
  sitesOf,
  takesRequestsFrom,
  takesSite,
  type SpecChange,
} from './sites.js';

export { contestedDataOf, isExclusiveData } from '../convert/service-data.js';
export { mountedDataOf, replicasMaxOf, sharableDataOf, writes };
export { asTemplate } from '../convert/templates.js';
export { hasRoute } from '../convert/update-order.js';
export { consequencesOfChange, hostPortLines, secondWriterLines } from './consequences.js';
export { labelConsequences } from './label-consequences.js';
export {
  contestedVolumeOf,
  exclusiveVolumeOf,
  exclusiveVolumesIn,
  jobWriterLines,
} from './other-services.js';
export { differences, type Difference } from './differences.js';
export {
  fitsBetter,
  gainsRequests,
  hasSiteThatLacks,
  overlappingSites,
  sitesOf,
  sitesOfRule,
  takesRequestsFrom,
  takesSite,
  widensRoute,
} from './sites.js';

export function publishedPortsOf(spec: ServiceSpec | undefined): number[] {
  return (spec?.EndpointSpec?.Ports ?? []).flatMap(({ PublishedPort }) => PublishedPort || []);
}

/** True if one service gets a published port or starts writing to data that the other one gives up. */
export function takesOver(taker: SpecChange, giver: SpecChange): boolean {
  const passes = (has: (spec: ServiceSpec | undefined) => boolean): boolean =>
    has(giver.before) && !has(giver.after) && !has(taker.before) && has(taker.after);
  return (
    publishedPortsOf(giver.before).some((port) => passes((spec) => publishedPortsOf(spec).includes(port))) ||
    (giver.before ? mountedDataOf(giver.before) : []).some(({ name }) => passes((spec) => writes(spec, name)))
  );
}

/** True if the change gives up a published port, a site or the writing of some data. */
export const givesUp = ({ before, after }: SpecChange): boolean =>
  before !== undefined &&
  (publishedPortsOf(before).some((port) => !publishedPortsOf(after).includes(port)) ||
    hasSiteThatLacks(before, after) ||
    mountedDataOf(before).some(({ name }) => writes(before, name) && !writes(after, name)));

const giversIn = memoized((all: readonly SpecChange[]) => all.filter(givesUp));

/**
 * The changes from which `taker` may take anything, so that a large stack is not compared pair by pair. Only a new site
 * takes requests from a service that gives nothing up.
 */
export function possibleGivers<T extends SpecChange>(taker: SpecChange, all: readonly T[]): readonly T[] {
  return hasSiteThatLacks(taker.after, taker.before) || taker.unserved?.length
    ? all.filter((each) => sitesOf(each.before).length > 0 || givesUp(each))
    : (giversIn(all) as T[]);
}

function takesPort(taker: SpecChange, giver: SpecChange): boolean {
  return publishedPortsOf(giver.before).some(
    (port) => !publishedPortsOf(giver.after).includes(port) && publishedPortsOf(taker.after).includes(port),
  );
}

/** What a change waits for directly: its dependencies, the givers of its ports and data, and the takers of its routes. */
const waitsAmong = memoized((all: readonly SpecChange[]) =>
  memoized((change: SpecChange) => {
    const { after } = change;
    const dependencies = (after && settingsOf(after).startOrder.dependencies) ?? [];
    const names = dependencies.flatMap(({ name }) => [name, `${after!.Labels?.[stackLabel]}_${name}`]);
    return all.filter(
      (other) =>
        names.includes(other.after?.Name ?? '') ||
        takesOver(change, other) ||
        takesRequestsFrom(other, change),
    );
  }),
);

/** The change, and all that it waits for, directly or not. */
function awaitedBy(change: SpecChange, all: readonly SpecChange[]): SpecChange[] {
  const awaited = new Set([change]);
  for (const each of awaited) for (const other of waitsAmong(all)(each)) awaited.add(other);
  return [...awaited];
}

function handoverDowntime(taker: SpecChange, giver: SpecChange, all: readonly SpecChange[]): string[] {
  const { before } = giver;
  if (!before || isJob(before) || replicasMaxOf(before) === 0 || !takesOver(taker, giver)) return [];
  if (serviceLabels.cron.schedule.isSetOn(before)) return [];
  const takers = new Set(all.filter((each) => giversIn(all).some((other) => takesOver(each, other))));
  const isEntangled = (each: SpecChange): boolean => each === giver || takers.has(each);
  // The giver cannot wait for these, because they wait for it or for another handover.
  const late = awaitedBy(taker, all).filter(
    (each) =>
      each !== giver && each.after && each.after !== taker.after && awaitedBy(each, all).some(isEntangled),
  );
  const isPort = takesPort(taker, giver);
  // Published ports change at once, even if the tasks change in steps.
  const gradual = [...(isPort ? [taker, giver] : []), ...late].find(
    (each) => each.before && each.after && settingsOf(each.after).rollout.strategy,
  );
  const wait =
    late.length > 0 ? `, which includes the wait for ${late.map(({ after }) => after!.Name).join(', ')}` : '';
  const end = gradual
    ? `that can last until the new version of ${gradual.after!.Name} is promoted`
    : `until it has started${wait}`;
  return [`takes ${isPort ? 'a port' : 'data'} from ${before.Name}, with downtime ${end}`];
}

/** Warns of a gap in a route. Its old owner usually changes last, but cannot if the new owner waits for it. */
function routeGap(taker: SpecChange, giver: SpecChange, all: readonly SpecChange[]): string[] {
  if (!takesRequestsFrom(taker, giver)) return [];
  // A wider route has had no requests for a site that a third service served.
  if (!takesSite(taker, giver) && all.some((each) => takesSite(taker, each))) return [];
  const { Name } = giver.before!;
  if (replicasMaxOf(taker.after!) === 0)
    return [`takes a route from ${Name}, but has no replica to serve it`];
  if (giver.after === undefined)
    return all.some((each) => takesOver(each, giver))
      ? [
          `takes a route from ${Name}, which is removed early for its port or data, so the route can be down until it has started`,
        ]
      : [];
  const areBothManual = [taker, giver].every(({ after }) => settingsOf(after!).rollout.promote === 'manual');
  return areBothManual || awaitedBy(taker, all).includes(giver)
    ? [
        `takes a route from ${Name} only at the end, so requests fail if the next version of ${Name} does not serve it`,
      ]
    : [];
}

/** What it means for a service's visitors that it takes routes or published ports from other services. */
export function takeoverConsequences(change: SpecChange, all: readonly SpecChange[]): string[] {
  return possibleGivers(change, all).flatMap((giver) => {
    const lines = (what: string, guards: typeof lostGuards): string[] =>
      guards(giver.before!, change.after!).map(
        (text) => `takes ${what} from ${giver.before!.Name}, and ${text}`,
      );
    return [
      ...handoverDowntime(change, giver, all),
      ...routeGap(change, giver, all),
      ...(gainsRequests(change, giver) ? lines('a route', lostGuards) : []),
      ...(takesPort(change, giver) ? lines('a port', lostPortGuards) : []),
    ];
  });
}

/** What it means for a service's visitors that it is removed, unless another service gets its routes or ports. */
export function removalConsequences(removed: ServiceSpec, all: readonly SpecChange[]): string[] {
  const staying = all.flatMap(({ after }) => after ?? []);
  const closed = publishedPortsOf(removed).filter(
    (port) => !staying.some((each) => publishedPortsOf(each).includes(port)),
  );
  return [
    ...lostSites(removed, all),
    ...(closed.length > 0 ? [`no longer publishes ${closed.join(', ')}`] : []),
  ];
}

function lostSites(removed: ServiceSpec, all: readonly SpecChange[]): string[] {
  const kept = new Set(all.flatMap(({ after }) => sitesOf(after)));
  const lost = sitesOf(removed).filter((site) => !kept.has(site));
  if (lost.length === 0) return [];
  const isGuarded = lostGuards(removed, { ...removed, Labels: {} }).length > 0;
  const guards = isGuarded ? '. Any wider route then gets those requests, without its guards' : '';
  return [`no longer answers at ${lost.join(', ')}${guards}`];
}

/**
 * Sorts changes so that a service that gives up a published port or a volume that becomes exclusive comes before
 * the one that takes it. `needs` returns the
 * items that must come before an item in any case. They must not form a cycle.
 */
export function giversFirst<T>(
  items: readonly T[],
  changeOf: (item: T) => SpecChange,
  needs: (item: T) => T[] = () => [],
): T[] {
  const earlier = new Map(items.map((item) => [item, needs(item)]));
  for (const giver of items) {
    const { before, after } = changeOf(giver);
    const given = publishedPortsOf(before).filter((port) => !publishedPortsOf(after).includes(port));
    const takes = (taker: SpecChange): boolean =>
      publishedPortsOf(taker.after).some((port) => given.includes(port)) ||
      claimsVolume(taker, { before, after });
    const dropsData =
      before && mountedDataOf(before).some(({ name }) => writes(before, name) && !writes(after, name));
    if (given.length === 0 && !dropsData) continue;
    const ahead = new Set([giver]);
    for (const item of ahead) for (const next of earlier.get(item)!) ahead.add(next);
    for (const taker of items)
      if (!ahead.has(taker) && takes(changeOf(taker))) earlier.get(taker)!.push(giver);
  }
  const sorted = new Set<T>();
  const visit = (item: T): void => {
    if (sorted.has(item)) return;
    earlier.get(item)!.forEach(visit);
    sorted.add(item);
  };
  items.forEach(visit);
  return [...sorted];
}
