/**
 * Runs the scheduler on a copy of the store in which some services have new specs. Checks the final state, and whether
 * a sole start-first task has room for its successor beside it. Pure.
 */
import {
  invalidArgument,
  isWanted,
  satisfiesConstraints,
  wantedReplicas,
  type Change,
  type ClusterView,
  type Draft,
  type IdSource,
  type NodeId,
  type RevisionId,
  type Service,
  type ServiceId,
  type ServiceSpec,
  type Task,
  type TaskId,
} from '#libs/model';
import { findPortConflict } from '#libs/network';
import {
  DataPlanner,
  isLive,
  planVolumeHomes,
  revisionOf,
  runs,
  TemplateComparison,
} from '#libs/orchestrator';
import { schedule } from '#libs/scheduler';
import { previewChanges } from '#libs/store';
import { applyRules } from '../../objects/services/admission/admit.js';
import { explainRefusals } from '../../problems/why/node-refusals.js';
import type { FitDto, ServiceFitDto } from './fit.dto.js';

const tasksMax = 20_000;

export interface FitInput {
  view: ClusterView;
  nowMs: number;
  newId: IdSource;
}

type Seat = Pick<Task, 'slot' | 'nodeId'>;

/** `areAdmitted`: the specs have passed admission, so their labels need no check. */
export function checkFit(
  input: FitInput,
  specs: readonly ServiceSpec[],
  remove: readonly string[],
  { areAdmitted = false } = {},
): FitDto {
  const { nowMs, newId } = input;
  let { view } = input;
  const apply = (changes: Change[]): void => {
    view = previewChanges(view, changes, { index: view.index + 1, atMs: nowMs }).state;
  };
  for (const name of remove) apply(removal(view, name));
  for (const spec of specs) apply(replacement(view, spec, newId));
  const services = specs.map(({ Name }) => view.serviceByName(Name)!);
  const total = services.reduce((sum, service) => sum + countOf(view, service), 0);
  if (total > tasksMax)
    throw invalidArgument(`the services have ${total} tasks, but at most ${tasksMax} can be checked at once`);
  const overlapping = services.flatMap((service) => overlappingTask(view, service) ?? []);
  for (const service of services) apply(taskChanges({ view, nowMs, newId }, service));

  apply(
    planVolumeHomes(
      view,
      services.map(({ id }) => id),
    ),
  );
  const crowded = crowdedServices(view, overlapping, nowMs);
  const { placements, unplaced } = place(view, nowMs);
  const status = { state: 'assigned', atMs: nowMs, message: '' } as const;
  apply(
    placements.map(({ task, ...fields }) => ({
      op: 'patch',
      table: 'tasks',
      id: task.id,
      fields: { ...fields, status },
    })),
  );
  const results = services.map((service) => {
    const refused = unplaced.find(({ task }) => task.serviceId === service.id);
    const before = input.view.services.get(service.id);
    const labelError = areAdmitted
      ? undefined
      : applyRules({ view, spec: service.spec, before }).refusals[0]?.message;
    return {
      ...presentFit(view, service, refused),
      ...(!refused && crowded.includes(service.id) && { stopsFirst: true }),
      ...(labelError !== undefined && { labelError }),
    };
  });
  return { fits: results.every(({ fits }) => fits), services: results };
}

export function place(view: ClusterView, nowMs: number): ReturnType<typeof schedule> {
  const { dataOf, onPlaced } = new DataPlanner(view);
  return schedule(view, { nowMs, dataOf, onPlaced });
}

/** The only task of a start-first service, if the service's spec replaces it. */
function overlappingTask(view: ClusterView, service: Readonly<Service>): Readonly<Task> | undefined {
  if (service.spec.UpdateConfig?.Order !== 'start-first' || countOf(view, service) !== 1) return undefined;
  const task = view.tasksOfService(service.id).find(runs);
  return task && !new TemplateComparison(view).runs(task, service.revisionId) ? task : undefined;
}

/** The services whose new task finds no node while these old tasks still run. */
function crowdedServices(view: ClusterView, old: readonly Readonly<Task>[], nowMs: number): ServiceId[] {
  if (old.length === 0) return [];
  const changes = old.map((object): Change => ({ op: 'put', table: 'tasks', object }));
  const { unplaced } = place(
    previewChanges(view, changes, { index: view.index + 1, atMs: nowMs }).state,
    nowMs,
  );
  return old.flatMap(({ serviceId }) =>
    unplaced.some(({ task }) => task.serviceId === serviceId) ? serviceId : [],
  );
}

function removal(view: ClusterView, name: string): Change[] {
  const service = view.serviceByName(name);
  if (service === undefined) return [];
  return [
    { op: 'delete', table: 'services', id: service.id },
    ...view.tasksOfService(service.id).map(({ id }): Change => ({ op: 'delete', table: 'tasks', id })),
  ];
}

function replacement(view: ClusterView, sent: ServiceSpec, newId: IdSource): Change[] {
  const before = view.serviceByName(sent.Name);
  const id = before?.id ?? newId<ServiceId>();
  const revisionId = newId<RevisionId>();
  const Networks = sent.TaskTemplate.Networks?.map((network) => ({
    ...network,
    Target: view.networkByName(network.Target ?? '')?.id ?? network.Target,
  }));
  const spec = { ...sent, TaskTemplate: { ...sent.TaskTemplate, ...(Networks && { Networks }) } };
  return [
    revisionOf(revisionId, id, spec),
    before === undefined
      ? { op: 'put', table: 'services', object: { id, spec, revisionId } }
      : { op: 'patch', table: 'services', id, fields: { spec, revisionId, endpoint: undefined } },
  ];
}

export function isGlobal({ spec }: Readonly<Service>): boolean {
  return (spec.Mode?.Global ?? spec.Mode?.GlobalJob) !== undefined;
}

function globalNodes(view: ClusterView, { spec }: Readonly<Service>): NodeId[] {
  return [...view.nodes.all()]
    .filter((node) => node.status.state === 'ready' && node.spec.Availability === 'active')
    .filter((node) => satisfiesConstraints(node, spec.TaskTemplate.Placement?.Constraints))
    .map(({ id }) => id);
}

function countOf(view: ClusterView, service: Readonly<Service>): number {
  if (isGlobal(service)) return globalNodes(view, service).length;
  return wantedReplicas(service) ?? service.spec.Mode?.ReplicatedJob?.MaxConcurrent ?? 1;
}

function seatsOf(view: ClusterView, service: Readonly<Service>): Seat[] {
  if (isGlobal(service)) return globalNodes(view, service).map((nodeId) => ({ slot: 0, nodeId }));
  const first = service.spec.Mode?.ReplicatedJob === undefined ? 1 : 0;
  const count = countOf(view, service);
  // Reuse the existing slots: scaling down can leave any numbers, and their anonymous volumes decide the next nodes.
  const taken =
    first === 0 ? [] : view.tasksOfService(service.id).filter((task) => isWanted(task) && task.slot > 0);
  const slots = new Set(taken.map(({ slot }) => slot).sort((a, b) => a - b));
  for (let slot = first; slots.size < count; slot++) slots.add(slot);
  return [...slots].slice(0, count).map((slot) => ({ slot }));
}

/**
 * Tasks that the new spec would not replace keep their nodes. Every other slot, or node of a global service, gets a
 * pending task.
 */
function taskChanges({ view, nowMs, newId }: FitInput, service: Readonly<Service>): Change[] {
  const templates = new TemplateComparison(view);
  const keyOf = ({ slot, nodeId }: Seat): unknown => (isGlobal(service) ? nodeId : slot);
  const open = new Map(seatsOf(view, service).map((seat) => [keyOf(seat), seat]));
  const changes: Change[] = [];
  for (const task of view.tasksOfService(service.id)) {
    const stays = isLive(task) && templates.runs(task, service.revisionId);
    if (!stays || !open.delete(keyOf(task))) changes.push({ op: 'delete', table: 'tasks', id: task.id });
  }
  for (const seat of open.values()) {
    const object: Draft<Task> = {
      ...seat,
      id: newId<TaskId>(),
      serviceId: service.id,
      revisionId: service.revisionId,
      networks: [],
      desiredState: 'running',
      cause: 'create',
      status: { state: 'pending', atMs: nowMs, message: '' },
    };
    changes.push({ op: 'put', table: 'tasks', object });
  }
  return changes;
}

function presentFit(
  view: ClusterView,
  service: Readonly<Service>,
  refused: { task: Readonly<Task>; explanation: string } | undefined,
): ServiceFitDto {
  const tasks = view.tasksOfService(service.id);
  const placed = tasks.filter(({ status }) => status.state !== 'pending');
  const counts = new Map<string, number>();
  for (const { nodeId = '' } of placed) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  const nodes = Array.from(counts, ([id, count]) => ({
    node: view.nodes.get(id)?.description.hostname ?? id,
    tasks: count,
  }));
  const reason = findPortConflict(view, service) ?? refused?.explanation;
  return {
    name: service.spec.Name,
    fits: reason === undefined,
    wanted: tasks.length,
    placed: placed.length,
    nodes: nodes.sort((a, b) => a.node.localeCompare(b.node, 'en', { numeric: true })),
    ...(reason !== undefined && { reason }),
    details: refused === undefined ? [] : explainRefusals(view, refused.task).details,
  };
}
