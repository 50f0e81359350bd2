/** What becomes of a service whose data is on a node that cannot take its tasks. Pure. */
import { sharableDataOf } from '#libs/compose/changes';
import {
  isJob,
  isWanted,
  satisfiesConstraints,
  type ClusterView,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
} from '#libs/model';
import {
  anonymousPathsOf,
  anonymousVolumesNodeOf,
  dataNodesOf,
  dataWarningOf,
  fixedVolumesOf,
  hostPathClaimsOf,
  hostPaths,
  isNode,
  isScheduled,
  isUnplaceable,
  mayRunUnseen,
  referenceTo,
  replicaNodes,
  resolveNode,
  runs,
  type NodeReference,
} from '#libs/orchestrator';
import {
  lastRelease,
  type DeployedService,
  type Deployment,
  type StackContent,
  type Step,
} from './deployment-table.js';
import { formerService } from './parked-services.js';
import { servicesOf } from './route-outcome.js';
import { isSameSpec } from './stack-content.js';
import { withWarnings } from './step-outcome.js';

/** True if no task has a node, and the node of one of the service's volumes is not connected. */
export function awaitsDataNode(view: ClusterView, { id, spec }: Readonly<Service>): boolean {
  const tasks = view.tasksOfService(id).filter(isWanted);
  const nodes = [...fixedVolumesOf(spec.TaskTemplate).keys()]
    .flatMap((volume) => dataNodesOf(view, volume))
    .flatMap((node) => resolveNode(view, node) ?? []);
  return (
    tasks.length > 0 && tasks.every(isUnplaceable) && nodes.some(({ status }) => status.state !== 'ready')
  );
}

/** Limits `dataNodes`, because every record in the stack's history stores its own list. */
const recordedSlotsMax = 20;

const isSameTemplate = (view: ClusterView, live: ServiceSpec, { TaskTemplate }: ServiceSpec): boolean =>
  isSameSpec(view, live, { ...live, TaskTemplate });

/** Adds where the replicas have data that does not move with them. */
export function withDataNodes(view: ClusterView, content: StackContent): StackContent {
  const services = content.services.map((service) => {
    const live = view.serviceByName(service.spec.Name);
    const tasks =
      live && !isJob(live.spec) && !isScheduled(view, live) ? view.tasksOfService(live.id).filter(runs) : [];
    // A service that the deployment has left out may run a later version.
    if (tasks.length === 0 || !isSameTemplate(view, live!.spec, service.spec)) return service;
    const replicas = live!.spec.Mode?.Replicated ? tasks.slice(0, recordedSlotsMax) : [];
    const entries = replicas.flatMap((task) => {
      const node = view.nodes.get(task.nodeId ?? '');
      const hasData = task.status.container?.hasAnonymousVolumes || hostPathClaimsOf(view, task).length > 0;
      return node && hasData ? [[task.slot, referenceTo(node)] as const] : [];
    });
    const { dataNodes: _dataNodes, ...rest } = service;
    const anonymousPaths = anonymousPathsOf(tasks);
    return {
      ...rest,
      ...(entries.length > 0 && { dataNodes: Object.fromEntries(entries) }),
      ...(anonymousPaths && { anonymousPaths }),
    };
  });
  return { ...content, services };
}

function soleNodeOf({ dataNodes = {} }: DeployedService): NodeReference | undefined {
  return Object.keys(dataNodes).length === 1 ? dataNodes[1] : undefined;
}

const takesTasks = ({ status, spec }: Readonly<Node>): boolean =>
  status.state !== 'down' && spec.Availability === 'active';

/** The first replica's task, and the node on which its next task would look for its data under this spec. */
function homeOf(view: ClusterView, spec: ServiceSpec) {
  const live = view.serviceByName(spec.Name);
  const task = live && view.tasksOfService(live.id).findLast((each) => each.slot === 1 && isWanted(each));
  if (task === undefined) return undefined;
  const path = hostPaths.rows(view).get(hostPathClaimsOf(view, task)[0]?.id ?? '');
  const home = path ? resolveNode(view, path.node) : anonymousVolumesNodeOf(view, task);
  if (home === undefined || !satisfiesConstraints(home, spec.TaskTemplate.Placement?.Constraints))
    return undefined;
  return { task, home, isOpen: takesTasks(home), isPath: path !== undefined };
}

/** Forces a restart of a replica that a failed deployment has moved from its data. Dropping a constraint replaces no task. */
export function withReturnToData(view: ClusterView, service: DeployedService): DeployedService {
  const [{ spec }, dataNode] = [service, soleNodeOf(service)];
  const { task, home, isOpen } = homeOf(view, spec) ?? {};
  if (!home || !isOpen || task?.nodeId === home.id || !isNode(view, dataNode, home.id)) return service;
  const { ForceUpdate = 0 } = spec.TaskTemplate;
  return {
    ...service,
    spec: { ...spec, TaskTemplate: { ...spec.TaskTemplate, ForceUpdate: ForceUpdate + 1 } },
  };
}

/** For an undo. A replica that has moved for good has newer data where it is, so it does not return by itself. */
export function stayingNotes(view: ClusterView, service: DeployedService): string[] {
  const [{ spec }, dataNode] = [service, soleNodeOf(service)];
  const former = formerService(view, spec);
  if (former !== undefined)
    return replicaNodes
      .rows(view)
      .startingWith(`${former.id}/`)
      .flatMap(({ nodeId }) => view.nodes.get(nodeId) ?? [])
      .filter((node) => !takesTasks(node))
      .map(({ description }) => closedNote(spec.Name, description.hostname));
  const found = homeOf(view, spec);
  if (dataNode === undefined || found === undefined) return [];
  const [{ task, home, isOpen, isPath }, { hostname }] = [found, dataNode];
  if (!isNode(view, dataNode, home.id))
    return [
      `Service ${spec.Name} has moved, and stays on ${home.description.hostname} with the data there. That version had its anonymous volumes or host paths on ${hostname}. To run it there, add the constraint node.hostname==${hostname}.`,
    ];
  const present = view.nodes.get(task.nodeId ?? '')?.description.hostname;
  if (task.nodeId === home.id || present === undefined) return [];
  return isOpen || isPath
    ? [
        `Service ${spec.Name} returns to its data on ${hostname}. What it has written on ${present} stays there.`,
      ]
    : [closedNote(spec.Name, hostname)];
}

const closedNote = (name: string, hostname: string): string =>
  `Service ${name} starts without the data of its anonymous volumes, because ${hostname} takes no tasks. To keep that data, make the node active first.`;

/** Warns if a replica has started on another node with empty volumes, which happens if they are not pinned. */
export function withLeftDataWarning(view: ClusterView, deployment: Readonly<Deployment>, step: Step): Step {
  const [service] = step.hasWritten && !step.isJob ? servicesOf(view, [step]) : [];
  const tasks = service?.spec.Mode?.Replicated ? view.tasksOfService(service.id) : [];
  const holders = tasks.filter(({ status }) => status.container?.hasAnonymousVolumes);
  // Also use the nodes that the release recorded. The tasks may no longer show a move, as after their node has
  // returned.
  const release = deployment.kind === 'undo' ? deployment : lastRelease(view, deployment.stack);
  const { dataNodes = {}, anonymousPaths: recorded } =
    release?.content.services.find(({ spec }) => spec.Name === step.name) ?? {};
  const isCreated = service?.rollouts?.some(({ id, kind }) => id === step.rolloutId && kind === 'create');
  const hasFailed = ({ revisionId }: Readonly<Task>): boolean =>
    (service?.rollouts ?? []).some(
      ({ to, state }) => to.revisionId === revisionId && (state === 'failed' || state === 'rolled-back'),
    );
  const anonymous = (task: Readonly<Task>): string | undefined => {
    const ofSlot = holders
      .filter(({ slot }) => slot === task.slot)
      .toSorted((a, b) => b.createdAtMs - a.createdAtMs);
    const earlier = ofSlot.filter(({ revisionId }) => revisionId !== task.revisionId);
    // A replica that returns from a failed move has its data again.
    const hasReturned =
      ofSlot.slice(ofSlot.indexOf(earlier[0]!)).find((other) => !hasFailed(other))?.nodeId === task.nodeId;
    const left = earlier.find(
      (other, at) =>
        other.nodeId !== task.nodeId && ((at === 0 && !hasReturned) || mayRunUnseen(view, other)),
    );
    if (!holders.includes(task)) return undefined;
    const dataNode = dataNodes[task.slot];
    if (dataNode && isCreated)
      return 'its earlier anonymous volumes were deleted with it, so it starts with empty ones';
    const other = view.nodes.get(left?.nodeId ?? '')?.description.hostname;
    if (isNode(view, dataNode, task.nodeId!))
      return other && `what another version wrote to its anonymous volumes stays on ${other}`;
    const home = dataNode?.hostname ?? other;
    return home && `it runs without the data of its anonymous volumes, which stays on ${home}`;
  };
  const ofPath = (task: Readonly<Task>): string | undefined => {
    const [home, [claim]] = [dataNodes[task.slot], hostPathClaimsOf(view, task)];
    return home && claim && !isNode(view, home, task.nodeId!)
      ? `it uses ${claim.path} on another node than ${home.hostname}, where its earlier files stay`
      : undefined;
  };
  const found = [
    ...tasks
      .filter(runs)
      .flatMap((task) => dataWarningOf(view, task) ?? anonymous(task) ?? ofPath(task) ?? []),
    ...(service && step.action === 'update'
      ? unmountedWarnings(view, service, step, recorded, deployment.kind === 'deploy')
      : []),
  ];
  return withWarnings(step, ...new Set(found));
}

/** Warns if the next image has its `VOLUME` elsewhere, as PostgreSQL 18 has after 17. No spec shows that. */
function unmountedWarnings(
  view: ClusterView,
  service: Readonly<Service>,
  { rolloutId }: Step,
  recorded: readonly string[] | undefined,
  isDeploy: boolean,
): string[] {
  const tasks = view.tasksOfService(service.id);
  const { from } = service.rollouts?.find(({ id }) => id === rolloutId) ?? {};
  const replaced = tasks.filter((task) => task.revisionId === from?.revisionId);
  const present = anonymousPathsOf(tasks.filter(runs));
  const earlier = [...new Set([...(recorded ?? []), ...(anonymousPathsOf(replaced) ?? [])])];
  const mounts = [service.spec, service.previousSpec].flatMap(
    (spec) => spec?.TaskTemplate.ContainerSpec?.Mounts ?? [],
  );
  const hasOwnData = isDeploy && recorded !== undefined && sharableDataOf(service.spec).length > 0;
  const added = (hasOwnData ? (present ?? []) : []).filter(
    (path) => !earlier.includes(path) && !mounts.some(({ Target }) => Target === path),
  );
  return [
    ...earlier
      .filter((path) => present !== undefined && !present.includes(path))
      .map(
        (path) => `it runs without its anonymous volume at ${path}, which stays until the service is removed`,
      ),
    ...added.map(
      (path) =>
        `its image has a new VOLUME at ${path}, which started empty. If the program keeps its data there now, it runs without the data that it had`,
    ),
  ];
}
