/** Orders the steps in which a route, a port or a volume passes from one service to another. Pure. */
import {
  isExclusiveData,
  possibleGivers,
  replicasMaxOf,
  takesOver,
  takesRequestsFrom,
} from '#libs/compose/changes';
import {
  becomesExclusive,
  endsExclusive,
  EnxameError,
  type ClusterView,
  type ServiceSpec,
} from '#libs/model';
import { dependenciesOf, findDependency } from '#libs/orchestrator';
import {
  earlierWritersOf,
  rivalsOf,
  sharedInTurn,
  writes,
  writtenOnlyBy,
  type Rival,
} from '../../objects/services/exclusive-volumes.js';
import type { DeployedService, Dependency, Deployment, Step } from './deployment-table.js';
import { handsOverSite, specChangeOf } from './site-handover.js';
import { changeOf, specIn } from './deployment-table.js';
import { refusal } from '../refusal.js';

/** The pairs in which `second` may write to a volume only once `first` has been updated. */
function turnsAmong(changes: readonly ReturnType<typeof specChangeOf>[]) {
  const claimants = changes.filter(({ before, after }) => becomesExclusive(before, after));
  return changes.flatMap((first) =>
    (first.before && endsExclusive(first.before, first.after) ? changes : claimants).flatMap((second) => {
      const volume = sharedInTurn(first, second);
      return volume === undefined ? [] : { first: first.name, second: second.name, volume };
    }),
  );
}

/** Adds only waits that form no cycle, so an earlier rule wins over a later one. */
export function withHandoverOrder(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): Step[] {
  const after = new Map(steps.map((step) => [step.name, [...(step.after ?? [])]]));
  const wait = (name: string, dependency: Dependency): void => {
    const own = after.get(name)!;
    const isKnown = own.some((each) => each.name === dependency.name && each.isRequired);
    if (!isKnown && !reachedFrom(dependency.name, after).has(name)) own.push(dependency);
  };
  const changes = wanted.map(({ spec }) => specChangeOf(view, spec));
  // A volume's new writer follows the old one, even if only an old task of that one still writes.
  for (const taker of changes)
    for (const { service, volume } of earlierWritersOf(view, taker.after)) {
      const giver = changes.find(({ name }) => name === service.spec.Name);
      if (giver && !writes(giver.after, volume)) wait(taker.name, { name: giver.name, isRequired: true });
    }
  for (const { first, second } of turnsAmong(changes)) wait(second, { name: first, isRequired: true });
  // A route is given up only after its new owner is up.
  const moves = changes.flatMap((taker) =>
    possibleGivers(taker, changes)
      .filter((giver) => takesRequestsFrom(taker, giver) && !takesOver(taker, giver))
      .map((giver) => ({ taker, giver })),
  );
  for (const { taker, giver } of moves.sort((a, b) => changes.indexOf(a.giver) - changes.indexOf(b.giver)))
    wait(giver.name, { name: taker.name, isRequired: true });
  // A port or a volume is given up only once its new owner has nothing else to wait for.
  const takers = changes.filter((taker) =>
    possibleGivers(taker, changes).some((giver) => takesOver(taker, giver)),
  );
  for (const taker of takers) {
    const needs = after
      .get(taker.name)!
      .filter(({ name }) => !takers.some((other) => reachedFrom(name, after).has(other.name)));
    for (const giver of possibleGivers(taker, changes))
      if (takesOver(taker, giver)) for (const need of needs) wait(giver.name, need);
  }
  // A service is stopped only after those that no longer depend on it, unless another waits for its port or data.
  for (const stopped of changes) {
    if (!stopped.before || replicasMaxOf(stopped.before) === 0 || replicasMaxOf(stopped.after) !== 0)
      continue;
    if (changes.some((taker) => takesOver(taker, { before: stopped.before }))) continue;
    const needsIt = (spec: ServiceSpec | undefined): boolean | undefined =>
      spec &&
      dependenciesOf(spec).some(({ name }) => findDependency(view, spec, name)?.spec === stopped.before);
    // A dependent that is pruned or stopped too may serve until all services are up.
    const isNeededToTheEnd = [...view.services.all()].some(
      ({ spec }) =>
        needsIt(spec) &&
        !wanted.some((each) => each.spec.Name === spec.Name && replicasMaxOf(each.spec) !== 0),
    );
    for (const { name, before } of changes)
      if (name !== stopped.name && (isNeededToTheEnd || needsIt(before)))
        wait(stopped.name, { name, isRequired: true });
  }
  return steps.map((step) => ({ ...step, after: after.get(step.name) }));
}

/** Moves the step that stops or prunes a service behind the pruning of its dependents, which serve until then. */
export function withLateStops(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): Step[] {
  const changes = wanted.map(({ spec }) => specChangeOf(view, spec));
  const pruned = steps.filter(({ stage, kind }) => stage === 'prune' && kind === 'service');
  const needs = new Map(
    pruned.map((step) => {
      const { spec } = view.serviceByName(step.name)!;
      const declared = dependenciesOf(spec).map(
        ({ name }) => findDependency(view, spec, name)?.spec.Name ?? name,
      );
      return [step.name, declared.map((name) => ({ name, isRequired: true }))];
    }),
  );
  const needed = [...needs.values()].flat().map(({ name }) => name);
  const depthOf = ({ name }: Step): number => reachedFrom(name, needs).size;
  const late = steps.filter(({ name, action }) => {
    const { before, after } =
      (action === 'update' && needed.includes(name) && changes.find((each) => each.name === name)) || {};
    return (
      after !== undefined &&
      replicasMaxOf(after) === 0 &&
      !steps.some((other) => other.after?.some((each) => each.name === name)) &&
      !changes.some(
        (taker) =>
          taker.name !== name && (takesOver(taker, { before }) || takesRequestsFrom(taker, { before })),
      )
    );
  });
  return [
    ...steps.filter((step) => step.kind === 'service' && !late.includes(step) && !pruned.includes(step)),
    ...pruned.sort((a, b) => depthOf(b) - depthOf(a)),
    ...late.map((step): Step => ({ ...step, stage: 'prune' })),
    ...steps.filter(({ kind }) => kind !== 'service'),
  ];
}

/** The steps that need the port or data of a service that is removed early. Empty in an undo, and if they are unknown. */
export function successorsOf(
  view: ClusterView,
  { kind, content }: Pick<Deployment, 'kind' | 'content'>,
  removal: Step,
  steps: readonly Step[],
): Step[] {
  if (kind !== 'deploy' || removal.stage !== 'make-way') return [];
  const giver = { before: view.serviceByName(removal.name)?.spec };
  return content.services
    .filter(
      ({ spec }) =>
        takesOver({ before: view.serviceByName(spec.Name)?.spec, after: spec }, giver) ||
        earlierWritersOf(view, spec).some(({ service }) => service.id === removal.objectId),
    )
    .flatMap(({ spec }) => steps.filter(({ stage, name }) => stage === 'services' && name === spec.Name));
}

/** The successors that a removal can safely wait for: they wait for no other service that takes a port or data. */
export function independentAmong(
  view: ClusterView,
  { content }: Readonly<Deployment>,
  successors: readonly Step[],
  steps: readonly Step[],
): Step[] {
  const changes = steps
    .filter(({ kind }) => kind === 'service')
    .map(({ name, after: waits = [] }) => ({
      name,
      waits,
      before: view.serviceByName(name)?.spec,
      after: specIn({ content }, name),
    }));
  const giversOf = (taker: (typeof changes)[number]): Dependency[] =>
    possibleGivers(taker, changes)
      .filter((giver) => takesOver(taker, giver))
      .map(({ name }) => ({ name, isRequired: true }));
  const edges = new Map(changes.map((each) => [each.name, [...each.waits, ...giversOf(each)]]));
  const takers = changes.filter((each) => giversOf(each).length > 0);
  return successors.filter(
    ({ name }) => !takers.some((other) => other.name !== name && reachedFrom(name, edges).has(other.name)),
  );
}

/** The steps that take only a route from a service that is removed early, and can be up before it goes. */
export function routeHeirsOf(
  view: ClusterView,
  deployment: Readonly<Deployment>,
  removal: Step,
  steps: readonly Step[],
): Step[] {
  const heirs = steps.filter(
    ({ stage, name }) => stage === 'services' && handsOverSite(view, deployment, removal.name, name),
  );
  if (heirs.length === 0) return [];
  const after = new Map(steps.map((step) => [step.name, step.after ?? []]));
  const held = steps.flatMap((step) => successorsOf(view, deployment, step, steps));
  return independentAmong(view, deployment, heirs, steps).filter(
    (heir) =>
      !held.some(({ name }) => reachedFrom(heir.name, after).has(name)) &&
      !steps.some((other) => handsOver(view, deployment, other, heir)),
  );
}

/** True if the taker needs the giver's port or data, and the giver's step has not written it yet. */
function handsOver(view: ClusterView, deployment: Readonly<Deployment>, giver: Step, taker: Step): boolean {
  return takesOver(changeOf(view, deployment, taker.name), changeOf(view, deployment, giver.name));
}

/** The services whose spec has given up a volume that `wanted` takes, while an old task still writes, as before a promotion. */
export function lingeringWriters(view: ClusterView, wanted: readonly DeployedService[]): Rival[] {
  return wanted
    .flatMap(({ spec }) => rivalsOf(view, spec))
    .filter(({ service, volume }) => !writes(service.spec, volume));
}

/** Throws if a service would begin to write to an exclusive volume before its present writer has given it up. */
export function requireWritersInTurn(
  view: ClusterView,
  steps: readonly Step[],
  wanted: readonly DeployedService[],
): void {
  const after = new Map(
    steps.flatMap((step) => (step.stage === 'services' ? [[step.name, step.after ?? []]] : [])),
  );
  const leftOut = lingeringWriters(view, wanted).find(
    ({ service }) => !steps.some(({ objectId }) => objectId === service.id),
  );
  if (leftOut !== undefined)
    throw refusal(
      `an old task of service ${leftOut.service.spec.Name} still writes to volume ${leftOut.volume}. Finish that service's update, or prune it`,
    );
  const lingering = lingeringWriters(view, wanted).map(({ service }) => service);
  for (const { spec: giver } of wanted) {
    const live =
      lingering.find(({ spec }) => spec.Name === giver.Name)?.previousSpec ??
      view.serviceByName(giver.Name)?.spec;
    for (const volume of live && replicasMaxOf(live) !== 0 ? writtenOnlyBy(live, giver) : []) {
      const taker = wanted.find(
        ({ spec }) =>
          writtenOnlyBy(spec, view.serviceByName(spec.Name)?.spec).includes(volume) &&
          replicasMaxOf(spec) !== 0 &&
          [live!, spec].some((each) => isExclusiveData(each, volume)) &&
          !reachedFrom(spec.Name, after).has(giver.Name),
      );
      if (taker !== undefined) throw outOfTurn(giver.Name, taker.spec.Name, volume);
    }
  }
  const changes = wanted.map(({ spec }) => specChangeOf(view, spec));
  for (const { name, before, after: next } of changes)
    if (becomesExclusive(before, next))
      for (const { service, volume } of earlierWritersOf(view, next))
        if (
          writes(before, volume) &&
          !steps.some((step) => step.kind === 'service' && step.name === service.spec.Name)
        )
          throw outOfTurn(service.spec.Name, name, volume);
  for (const { first, second, volume } of turnsAmong(changes))
    if (!reachedFrom(second, after).has(first)) throw outOfTurn(first, second, volume);
}

const outOfTurn = (first: string, second: string, volume: string): EnxameError =>
  refusal(
    `service ${second} would write to the exclusive volume ${volume} while ${first} still does. Stop that one first: docker service scale ${first}=0`,
  );

/** A writer beside which the step must not start. Services that are deployed to share a volume do not count. */
export function rivalOf(
  view: ClusterView,
  { kind, content }: Pick<Deployment, 'kind' | 'content'>,
  step: Step,
): Rival | undefined {
  const specOf = (name: string) => specIn({ content }, name);
  const own = step.stage === 'services' ? specOf(step.name) : undefined;
  return (own ? rivalsOf(view, own) : []).find((rival) => {
    const { service, volume } = rival;
    // If the step could not be ordered after the other writer, block it only for an exclusive volume.
    if (!rival.isExclusive && !step.after?.some(({ name }) => name === service.spec.Name)) return false;
    const planned = specOf(service.spec.Name);
    return planned === undefined ? kind === 'undo' : !writes(planned, volume);
  });
}

/** Returns the name and all names that are reachable from it. */
export function reachedFrom(name: string, edges: ReadonlyMap<string, readonly Dependency[]>): Set<string> {
  const reached = new Set([name]);
  for (const from of reached) for (const next of edges.get(from) ?? []) reached.add(next.name);
  return reached;
}
