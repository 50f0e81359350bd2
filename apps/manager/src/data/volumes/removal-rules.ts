/** Whether a node's copy of a volume may be removed. Pure. */
import { isWanted, keptCopySuffix, type ClusterView, type TransferFacts } from '#libs/model';
import {
  fixedVolumesOf,
  isPerNode,
  isTransfer,
  needsSeveralNodes,
  operationOn,
  resolveNode,
  servicesAffectedBy,
  servicesMounting,
  standbys,
  usersOf,
  volumeOperations,
  type NodeReference,
} from '#libs/orchestrator';
import { isUp } from '../standbys/volume-sources.js';
import { recordedNodesOf } from './move-rules.js';

export interface Use {
  reason: string;
  /** It ends by itself within moments, as after the removal of a stack. */
  isEnding?: boolean;
}

/** The volume that a kept copy was made from, or else the name itself. */
export const originalOf = (name: string): string =>
  name.replace(new RegExp(`${keptCopySuffix('\\d+')}$`), '');

/** Undefined if nothing needs the copy on that node. */
export function useOf(
  view: ClusterView,
  node: NodeReference,
  { name, users, movedTo }: Pick<NonNullable<TransferFacts['volume']>, 'name' | 'users' | 'movedTo'>,
): Use | undefined {
  const recorded = recordedNodesOf(view, name);
  // While the recorded node is away, this may be the only copy: that node may have joined again under another ID.
  const isCurrent =
    movedTo === undefined &&
    (recorded.some(({ id }) => id === node.id) || !recorded.some((each) => isUp(resolveNode(view, each))));
  const service = [...servicesMounting(view, name), ...usersOf(view, [name])].find(
    ({ spec }) => isCurrent || (movedTo === undefined && (isPerNode(spec) || needsSeveralNodes(spec))),
  );
  if (service !== undefined)
    return { reason: `service ${service.spec.Name} mounts it. Remove that service or its mount first` };
  const user = users.find(({ isRunning, taskId }) => isRunning || taskId === undefined);
  if (user !== undefined) {
    const task = view.tasks.get(user.taskId ?? '');
    return {
      reason: `container ${user.name} uses it`,
      isEnding: user.taskId !== undefined && !(task && isWanted(task)),
    };
  }
  const operation = operationOn(view, originalOf(name));
  if (originalOf(name) !== name && operation !== undefined && isTransfer(operation))
    return {
      reason: `volume ${originalOf(name)} is being ${volumeOperations[operation]}, which may need it`,
    };
  // Wait for the standby to end. If the original went first, the standby would keep its copy as another volume.
  const hasStandby = [...standbys.rows(view).all()].some(
    (row) =>
      row.volumes.includes(name) &&
      (!row.isDiscarded || (row.isLast && row.node && isUp(resolveNode(view, row.node)))),
  );
  return isCurrent && hasStandby
    ? { reason: 'its standby has not ended yet. See "enxame volume ls"', isEnding: true }
    : undefined;
}

/** The services with a stored version that mounts the volume. */
export const earlierUsersOf = (view: ClusterView, name: string): string[] =>
  [...new Set(servicesAffectedBy(view, name))]
    .filter((id) =>
      view.revisionsOfService(id).some(({ taskTemplate }) => fixedVolumesOf(taskTemplate).has(name)),
    )
    .flatMap((id) => view.services.get(id)?.spec.Name ?? []);
