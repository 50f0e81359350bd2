/** Tells the user what an undo's changes of services mean for their data. Pure. */
import { mountedDataOf } from '#libs/compose/changes';
import type { ClusterView, ServiceSpec } from '#libs/model';
import { anonymousPathsOf, dataNodesOf, isLive, isPerNode, usesAnonymousVolumes } from '#libs/orchestrator';
import type { DeployedService, Step } from './deployment-table.js';
import { formerService, swapsWithFormer } from './parked-services.js';

/** `replaced`: the volumes that the undo restores from a snapshot. They have a note of their own. */
export function mountNotes(
  view: ClusterView,
  steps: readonly Step[],
  services: readonly DeployedService[],
  replaced: readonly string[] = [],
): string[] {
  return steps.flatMap(({ kind, name, action }) => {
    if (kind !== 'service' || action === 'keep') return [];
    const live = view.serviceByName(name);
    const { spec: wanted, anonymousPaths } = services.find(({ spec }) => spec.Name === name) ?? {};
    const [dropped, added] = [onlyIn(live?.spec, wanted), onlyIn(wanted, live?.spec)];
    const isAnonymous = (data: { kind: string }): boolean => data.kind === 'anonymous';
    // Ask the tasks too, because no spec shows an image's `VOLUME`.
    const hasAnonymous = live !== undefined && usesAnonymousVolumes(view, live.id);
    const named = (all: typeof added): typeof added =>
      all.filter((data) => !isAnonymous(data) && !replaced.includes(data.name));
    const present = (live && anonymousPathsOf(view.tasksOfService(live.id).filter(isLive))) ?? [];
    const dropsPath = anonymousPaths ? present.some((path) => !anonymousPaths.includes(path)) : false;
    const ofAnonymous =
      live && action === 'recreate' && swapsWithFormer(view, live, wanted!)
        ? [
            `Service ${name} returns to its former mode. What it has written to anonymous volumes since is kept until the next deployment succeeds.`,
          ]
        : anonymousNotes(name, action, dropsPath || dropped.some(isAnonymous));
    return [
      ...(hasAnonymous ? ofAnonymous : []),
      ...((added.some(isAnonymous) || anonymousPaths?.length) &&
      !hasAnonymous &&
      formerService(view, wanted!) === undefined
        ? [
            `Service ${name} gets anonymous volumes again. They start empty${live ? ', unless its nodes still have the earlier ones' : ', because the earlier ones were deleted with it'}.`,
          ]
        : []),
      ...named(dropped).map(
        (data) => `Service ${name} no longer mounts ${data.name}. Its data stays where it is.`,
      ),
      ...named(added).map((data) =>
        data.kind === 'volume' && !isPerNode(wanted!) && dataNodesOf(view, data.name).length === 0
          ? `Service ${name} mounts ${data.name} again. No node is known to have that volume, so expect it to start empty.`
          : `Service ${name} mounts ${data.name} again, with whatever it holds now.`,
      ),
    ];
  });
}

function anonymousNotes(name: string, action: Step['action'], dropsMount: boolean): string[] {
  if (action === 'remove')
    return [
      `Service ${name} is stopped instead of removed, so that its anonymous volumes stay. To delete them, run: docker service rm ${name}`,
    ];
  if (action === 'recreate')
    return [`Service ${name} never came up in its new mode, and its new anonymous volumes are deleted.`];
  return dropsMount
    ? [`Service ${name} no longer mounts an anonymous volume, which stays until the service is removed.`]
    : [];
}

/** The writable data that `spec` mounts and `other` does not. */
function onlyIn(
  spec: ServiceSpec | undefined,
  other: ServiceSpec | undefined,
): ReturnType<typeof mountedDataOf> {
  const [own = [], others = []] = [spec, other].map((each) => each && mountedDataOf(each));
  return own.filter(({ name, isWritable }) => isWritable && !others.some((data) => data.name === name));
}
