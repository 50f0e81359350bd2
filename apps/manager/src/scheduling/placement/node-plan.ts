/**
 * Describes what a drain or new labels would do to a node's tasks, by running the scheduler on a copy of the store.
 * Pure.
 */
import {
  isExclusive,
  isJob,
  satisfiesConstraints,
  settingsOf,
  type Change,
  type ClusterView,
  type Draft,
  type Node,
  type NodeId,
  type NodeSpec,
  type Service,
  type Task,
  type TaskId,
} from '#libs/model';
import {
  awaitsHandover,
  carriesAnonymousVolumes,
  completeStandbysOf,
  dataMountsOf,
  isLive,
  isPerNode,
  isScheduled,
  isWriter,
  localVolumesOf,
  needsSeveralNodes,
  resolveNode,
  rolloutRules,
  runs,
  TemplateComparison,
  worstFaultOf,
} from '#libs/orchestrator';
import { previewChanges } from '#libs/store';
import type { ActionPlanDto } from '../../api/action-plan.dto.js';
import { finishesOnItsNode, jobsAwaitedBy } from '../../releases/deployments/deployment-table.js';
import { isGlobal, place, type FitInput } from './check-fit.js';

/** A task that leaves the node. A global service's task has neither a target nor a reason to wait. */
interface Departure {
  task: Readonly<Task>;
  /** The host name of the successor's node. */
  to?: string | undefined;
  /** Why the successor gets no node. */
  waits?: string | undefined;
  /** The successor follows its volumes to their standby. Without `to`, that is not ready yet. */
  hasStandby?: true;
}

/** Says what another feature would do. The node has its new spec. */
export type PlanSource = (
  view: ClusterView,
  node: Readonly<Node>,
) => Pick<ActionPlanDto, 'effects' | 'warnings'>;

interface Warning {
  kind?: 'outage' | 'volume-left';
  text: string;
}

export function planNodeChange(
  input: FitInput,
  node: Readonly<Node>,
  spec: NodeSpec,
  sources: readonly PlanSource[] = [],
): ActionPlanDto {
  const { view } = input;
  const name = node.description.hostname;
  const next = { ...node, spec };
  const byService = new Map<Readonly<Service>, Departure[]>();
  for (const departure of departuresOf(input, next)) {
    const service = view.services.get(departure.task.serviceId)!;
    byService.set(service, [...(byService.get(service) ?? []), departure]);
  }
  const services = [...byService].sort(([a], [b]) => a.spec.Name.localeCompare(b.spec.Name));
  const moving = services.flatMap(([service, departures]) => {
    const targets = new Set(departures.flatMap(({ to }) => to ?? []));
    return targets.size > 0 ? `${service.spec.Name} to ${[...targets].sort().join(' and ')}` : [];
  });
  const stopping = services.flatMap(([service]) => (isGlobal(service) ? service.spec.Name : []));
  const starting = [...view.services.all()].flatMap((service) =>
    service.spec.Mode?.Global &&
    !isScheduled(view, service) &&
    admits(next, service) &&
    !admits(node, service)
      ? service.spec.Name
      : [],
  );
  const awaited = jobsAwaitedBy(view, next).map((job) => job.spec.Name);
  const effects = [
    spec.Availability !== 'active' && `${name} gets no new tasks until it is activated.`,
    services.length === 0 && 'No task is moved or stopped.',
    awaited.length > 0 &&
      `A deployment's jobs finish first, and what they depend on stays until then: ${awaited.join(', ')}.`,
    moving.length > 0 && `Tasks move: ${moving.join(', ')}.`,
    stopping.length > 0 && `Global services stop on ${name}: ${stopping.join(', ')}.`,
    starting.length > 0 && `Global services start on ${name}: ${starting.join(', ')}.`,
  ];
  const others = sources.map((source) => source(view, next));
  const warnings = [
    ...services.flatMap(([service, departures]) => [
      ...dataWarnings(view, service, departures, name),
      outageOf(view, service, departures) ?? [],
    ]),
    ...others.flatMap((each) => each.warnings),
  ]
    .flat()
    .map((each): Warning => (typeof each === 'string' ? { text: each } : each));
  // Check the constraints of sleeping and scheduled services directly, because they have no task to place.
  for (const service of view.services.all()) {
    if (!startsItself(view, service) || (byService.has(service) && !isScheduled(view, service))) continue;
    // For a drain, ignore the present availability, because the removal of a drained node asks for this plan too.
    const wasPossible =
      spec.Availability === 'drain' ? meetsConstraints(node, service) : admits(node, service);
    const takesOver = (other: Readonly<Node>): boolean =>
      other.id !== node.id && other.status.state !== 'down' && admits(other, service);
    if (wasPossible && !admits(next, service) && ![...view.nodes.all()].some(takesOver))
      warnings.push({
        kind: 'outage',
        text: `service ${service.spec.Name} can no longer start: no other active node meets its constraints`,
      });
  }
  const textsOf = (kind?: Warning['kind']): string[] => [
    ...new Set(warnings.flatMap((each) => (each.kind === (kind ?? each.kind) ? each.text : []))),
  ];
  return {
    effects: [
      ...effects.filter((each) => typeof each === 'string'),
      ...others.flatMap((each) => each.effects),
    ],
    warnings: textsOf(),
    outages: textsOf('outage'),
    volumesLeft: textsOf('volume-left'),
  };
}

export const startsItself = (view: ClusterView, service: Readonly<Service>): boolean =>
  isScheduled(view, service) || settingsOf(service.spec).scale.range !== undefined;

const meetsConstraints = (node: Readonly<Node>, { spec }: Readonly<Service>): boolean =>
  satisfiesConstraints(node, spec.TaskTemplate.Placement?.Constraints);

const admits = (node: Readonly<Node>, service: Readonly<Service>): boolean =>
  node.spec.Availability === 'active' && meetsConstraints(node, service);

/** `node` has its new spec. */
function departuresOf({ view, nowMs, newId }: FitInput, node: Readonly<Node>): Departure[] {
  const isDrained = node.spec.Availability === 'drain';
  const templates = new TemplateComparison(view);
  const changes: Change[] = [{ op: 'patch', table: 'nodes', id: node.id, fields: { spec: node.spec } }];
  const departures: Departure[] = [];
  const bySuccessor = new Map<TaskId, Departure>();
  for (const task of view.tasksOfNode(node.id).filter(isLive)) {
    const service = view.services.get(task.serviceId);
    if (service === undefined || finishesOnItsNode(view, task)) continue;
    // The constraints do not apply to an old version's tasks, which wait for their turn in the rollout.
    const isBound = isGlobal(service) || templates.runsButForConstraints(task, service.revisionId);
    if (!isDrained && (!isBound || meetsConstraints(node, service))) continue;
    const departure: Departure = { task };
    departures.push(departure);
    changes.push({ op: 'patch', table: 'tasks', id: task.id, fields: { desiredState: 'shutdown' } });
    if (isGlobal(service)) continue;
    if (isDrained && awaitsHandover(view, task)) {
      const standby = localVolumesOf(view, task)
        .flatMap(({ key }) => completeStandbysOf(view, key.volume))
        .find((row) => {
          const target = resolveNode(view, row.node);
          return !worstFaultOf(row) && target?.status.state === 'ready' && admits(target, service);
        });
      Object.assign(departure, { to: standby?.node.hostname, hasStandby: true });
      continue;
    }
    const successor: Draft<Task> = {
      id: newId<TaskId>(),
      serviceId: service.id,
      revisionId: isBound ? service.revisionId : task.revisionId,
      slot: task.slot,
      networks: [],
      desiredState: 'running',
      cause: 'drain',
      status: { state: 'pending', atMs: nowMs, message: '' },
    };
    changes.push({ op: 'put', table: 'tasks', object: successor });
    bySuccessor.set(successor.id, departure);
  }
  const after = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs }).state;
  const { placements, unplaced } = place(after, nowMs);
  const nameOf = (id: NodeId): string => after.nodes.get(id)!.description.hostname;
  for (const { task, nodeId } of placements)
    Object.assign(bySuccessor.get(task.id) ?? {}, { to: nameOf(nodeId) });
  for (const { task, explanation } of unplaced)
    Object.assign(bySuccessor.get(task.id) ?? {}, { waits: explanation });
  return departures;
}

function outageOf(
  view: ClusterView,
  service: Readonly<Service>,
  departures: readonly Departure[],
): Warning | string | undefined {
  const name = service.spec.Name;
  const stuck = departures.filter(({ to }) => to === undefined);
  if (stuck.some(({ hasStandby }) => hasStandby))
    return `service ${name} keeps running on this node until a standby on another has caught up. See "enxame status"`;
  const reason = stuck[0]?.waits ?? 'it runs on no other node';
  if (isJob(service.spec) || isScheduled(view, service)) {
    if (isGlobal(service)) return `job ${name} is stopped half way on this node`;
    const again = stuck.length === 0 ? 'starts again from the beginning' : `cannot start again: ${reason}`;
    return `job ${name} is stopped half way, and ${again}`;
  }
  const leaving = new Set(departures.map(({ task }) => task.id));
  const isServed = view.tasksOfService(service.id).some((task) => runs(task) && !leaving.has(task.id));
  if (!isServed && stuck.length === departures.length)
    return { kind: 'outage', text: `service ${name} goes down and stays down: ${reason}` };
  if (stuck.length > 0 && !isGlobal(service))
    return `service ${name} loses ${stuck.length === 1 ? 'a replica' : `${stuck.length} replicas`}: ${reason}`;
  const mayOverlap = rolloutRules(service).order === 'start-first' && !isExclusive(service.spec);
  const stopsFirst = departures.every(
    ({ task, hasStandby }) => hasStandby || (!mayOverlap && isWriter(view, task)),
  );
  return !isServed && stopsFirst
    ? `service ${name} is down while it moves, because it stops before it starts again`
    : undefined;
}

/** Names the data that the successors will not find on their nodes. */
function dataWarnings(
  view: ClusterView,
  { spec }: Readonly<Service>,
  departures: readonly Departure[],
  from: string,
): (Warning | string)[] {
  return departures.flatMap(({ task, to, hasStandby }) => {
    if (to === undefined) return [];
    const without = `service ${spec.Name} starts on ${to} without the data`;
    const volumes = hasStandby ? [] : localVolumesOf(view, task).map(({ key }) => key.volume);
    const paths = dataMountsOf(view, task).flatMap(({ key, isWritable }) =>
      isWritable && key.startsWith('bind:') ? key.slice('bind:'.length, -1) || '/' : [],
    );
    const hasAnonymous = task.status.container?.hasAnonymousVolumes && carriesAnonymousVolumes(view, task);
    const anonymous =
      hasStandby && !needsSeveralNodes(spec)
        ? `the anonymous volumes of ${spec.Name} are copied whole while it is down`
        : `${without} in its anonymous volumes`;
    return [
      ...volumes.map(
        (volume): Warning => ({
          kind: 'volume-left',
          text:
            `${without} in volume ${volume}, which stays on ${from}` +
            (isPerNode(spec) ? '' : `. To take it along, first run: enxame volume move ${volume} --to NODE`),
        }),
      ),
      ...paths.map((path) => `${without} in ${path}, unless the nodes share that path`),
      ...(hasAnonymous ? [anonymous] : []),
    ];
  });
}
