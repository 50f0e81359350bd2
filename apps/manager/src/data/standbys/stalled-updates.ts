/** While an update cannot start, the standby protects the earlier version, and a takeover goes back to it. Pure. */
import {
  isTerminal,
  shownTaskSpec,
  type ClusterView,
  type Node,
  type Revision,
  type Service,
} from '#libs/model';
import {
  canonical,
  dataNodesOf,
  latestRollout,
  missingImagesOf,
  resolveNode,
  servingVersionOf,
  type Standby,
} from '#libs/orchestrator';
import { whyOneCannotRun } from './node-fit.js';
import { localVolumeNames, nodeIdsOf, overlap, storedSetsIn } from './volume-sets.js';

const homesOf = (view: ClusterView, service: Readonly<Service>): string[] =>
  nodeIdsOf(view, localVolumeNames(view, service));

/** The wanted revision, and those since the serving one that it only repeats with `--force`. */
function attemptsOf(
  view: ClusterView,
  service: Readonly<Service>,
  serving: Readonly<Service>,
): Readonly<Revision>[] {
  const keyOf = (template: Revision['taskTemplate']): string =>
    canonical({ ...shownTaskSpec(template), ForceUpdate: 0 });
  const since = view.revisions.get(serving.revisionId)!.version;
  return view
    .revisionsOfService(service.id)
    .filter(
      ({ id, version, taskTemplate }) =>
        id === service.revisionId ||
        (version > since && keyOf(taskTemplate) === keyOf(service.spec.TaskTemplate)),
    );
}

/** The version to fall back to. There is none if the user updated the service after its home was lost, unless only with `--force`. */
function wayBackOf(view: ClusterView, service: Readonly<Service>): Readonly<Service> | undefined {
  const serving = servingVersionOf(view, service);
  if (serving === undefined) return undefined;
  const [former, wanted] = [homesOf(view, serving), homesOf(view, service)];
  const isForced =
    (service.spec.TaskTemplate.ForceUpdate ?? 0) > (serving.spec.TaskTemplate.ForceUpdate ?? 0);
  const leavesHome = wanted.length > 0 && !wanted.some((id) => former.includes(id));
  if (isForced && !leavesHome) return serving;
  const updatedAt = view.revisions.get(service.revisionId)?.version ?? Infinity;
  const wasLost = (id: string): boolean => {
    const home = view.nodes.get(id);
    return home?.status.state === 'down' && home.version < updatedAt;
  };
  return former.some(wasLost) ? undefined : serving;
}

/** True if the update mounts data that is not in the earlier version's group, and that no takeover would bring along. */
function needsOtherData(view: ClusterView, service: Readonly<Service>, serving: Readonly<Service>): boolean {
  const own = { volumes: localVolumeNames(view, serving) };
  const known = [own, ...storedSetsIn(view).filter((set) => overlap(set, own))].flatMap(
    ({ volumes }) => volumes,
  );
  return localVolumeNames(view, service).some(
    (name) => !known.includes(name) && dataNodesOf(view, name).length > 0,
  );
}

/** The version that needs a standby: the earlier one, if the update has failed, needs other data, or no other node could start it either. */
export function protectedVersionOf(view: ClusterView, service: Readonly<Service>): Readonly<Service> {
  const serving = wayBackOf(view, service);
  if (serving === undefined) return service;
  const attempts = attemptsOf(view, service, serving).map(({ id }) => id);
  const tasks = view.tasksOfService(service.id).filter(({ revisionId }) => attempts.includes(revisionId));
  const homes = homesOf(view, serving);
  const isStalled =
    latestRollout(service).stage === 'paused' ||
    tasks.some(({ status }) => status.state === 'rejected') ||
    needsOtherData(view, service, serving) ||
    (tasks.every(({ nodeId }) => nodeId === undefined) &&
      [...view.nodes.all()].every(
        (node) => homes.includes(node.id) || whyOneCannotRun(view, [service], node),
      ));
  return isStalled ? serving : service;
}

/** The version that a takeover by this standby starts instead of the wanted one. */
export function fallbackOf(
  view: ClusterView,
  { id }: Readonly<Service>,
  row: Readonly<Standby>,
): Readonly<Service> | undefined {
  const service = view.services.get(id)!;
  const [serving, node] = [wayBackOf(view, service), row.node && resolveNode(view, row.node)];
  if (!serving || !node) return undefined;
  const isUnfit =
    protectedVersionOf(view, service) !== service ||
    missingImagesOf(row, [service]).length > 0 ||
    whyOneCannotRun(view, [service], node);
  return isUnfit && !whyOneCannotRun(view, [serving], node) ? serving : undefined;
}

/** True if the protected version has lost its last task, as in a reboot, and only an update that cannot start would replace it. */
export function isLeftWaiting(view: ClusterView, version: Readonly<Service>, home: Readonly<Node>): boolean {
  const service = view.services.get(version.id)!;
  if (service.revisionId === version.revisionId) return false;
  const open = view.tasksOfService(service.id).filter(({ status }) => !isTerminal(status.state));
  return (
    open.length > 0 &&
    open.every(({ revisionId, nodeId }) => revisionId === service.revisionId && nodeId === undefined) &&
    (homesOf(view, service).length > 1 ||
      [...view.nodes.all()].every((node) => whyOneCannotRun(view, [service], node))) &&
    !whyOneCannotRun(view, [version], home)
  );
}
