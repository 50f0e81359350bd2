/** Filters of `GET /tasks`. */
import { anyValue, findNode, findService, labelsMatch, parseFilters, taskName } from '#libs/docker-api';
import { invalidArgument, satisfiesConstraints, type ClusterView, type NodeId, type Task } from '#libs/model';
import { TemplateComparison } from '#libs/orchestrator';
import { hasRuntime } from '../services/runtime-filter.js';

const filterNames = ['desired-state', 'id', 'label', 'name', 'node', 'service', '_up-to-date', 'runtime'];
const desiredStates = ['running', 'shutdown', 'accepted', 'ready', 'complete', 'remove'];

export function selectTasks(
  view: ClusterView,
  text: string | undefined,
  self: NodeId | undefined,
): { candidates: Iterable<Readonly<Task>>; matches(task: Readonly<Task>): boolean; upToDate: boolean } {
  const filters = parseFilters(text, filterNames);
  for (const state of filters.get('desired-state') ?? []) {
    if (!desiredStates.includes(state)) throw invalidArgument(`invalid filter 'desired-state=${state}'`);
  }
  const upToDate = filters.get('_up-to-date')?.some((value) => value === 'true' || value === '1') ?? false;
  const templates = new TemplateComparison(view);
  // An unknown service or node is an error, as in Docker. Clients wait for that error after a removal.
  const nodes = filters.get('node')?.map((reference) => findNode(view, reference, self));
  const matches = (task: Readonly<Task>): boolean =>
    anyValue(filters, 'id', (value) => task.id.startsWith(value)) &&
    anyValue(filters, 'name', (value) => taskName(view, task).startsWith(value)) &&
    anyValue(filters, 'desired-state', (value) => task.desiredState === value) &&
    (nodes?.some(({ id }) => id === task.nodeId) ?? true) &&
    hasRuntime(filters, view.revisions.get(task.revisionId)?.taskTemplate) &&
    (!filters.has('label') || labelsMatch(filters, 'label', labelsOf(view, task))) &&
    (!upToDate || isUpToDate(view, task, templates));
  // With a service or node filter, scan only the matching tasks, because the docker CLI polls five times a second.
  const services = filters.get('service')?.map((reference) => findService(view, reference));
  const candidates =
    (services && [...new Set(services)].flatMap(({ id }) => view.tasksOfService(id))) ??
    (nodes && [...new Set(nodes)].flatMap(({ id }) => view.tasksOfNode(id))) ??
    view.tasks.all();
  return { candidates, matches, upToDate };
}

/** Docker lets tasks be filtered by their service's labels, which is how a stack's tasks are found. */
function labelsOf(view: ClusterView, task: Readonly<Task>): Record<string, string> {
  const revision = view.revisions.get(task.revisionId);
  return {
    ...revision?.taskTemplate.ContainerSpec?.Labels,
    ...(view.services.get(task.serviceId)?.spec.Labels ?? revision?.serviceLabels),
  };
}

/** False if the rollout would replace the task. The CLI's progress bars count the tasks for which this is true. */
function isUpToDate(view: ClusterView, task: Readonly<Task>, templates: TemplateComparison): boolean {
  const service = view.services.get(task.serviceId);
  if (service === undefined) return false;
  if (templates.runs(task, service.revisionId)) return true;
  if (!templates.runsButForConstraints(task, service.revisionId)) return false;
  const node = task.nodeId === undefined ? undefined : view.nodes.get(task.nodeId);
  return node !== undefined && satisfiesConstraints(node, service.spec.TaskTemplate.Placement?.Constraints);
}
