/** Rejects a standby label that would copy nothing, and warns about the data that it leaves out. Pure. */
import {
  formatDuration,
  isJob,
  satisfiesConstraints,
  serviceLabels,
  settingsOf,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';
import {
  fixedVolumesOf,
  hasTemplatedMounts,
  homeOf,
  isPerNode,
  labelledServices,
  needsSeveralNodes,
  resolveNode,
  usersOf,
  usesAnonymousVolumes,
} from '#libs/orchestrator';
import { failoverMs, managersMin, slowFailoverMs } from './failover-rules.js';
import { graceMsOf, hasWritableMount } from './stop-order.js';
import { localVolumeNames } from './volume-sets.js';

const label = serviceLabels.standby.intervalMs;
/** Longer than a failover takes. */
const longGraceMs = 40_000;
export const asks = (spec: ServiceSpec): boolean => settingsOf(spec).standby.intervalMs !== undefined;

export function* standbyRule({ view, spec, before }: RuleInput): Objections {
  if (!asks(spec)) {
    if (before !== undefined && asks(before.spec)) yield* drainWarning({ view, spec });
    return;
  }
  const { ContainerSpec: container, Placement: placement } = spec.TaskTemplate;
  const volumes = fixedVolumesOf(spec.TaskTemplate);
  if (hasTemplatedMounts(spec.TaskTemplate))
    return yield label.invalid(spec, 'a mount with a template in its name cannot have a standby');
  if (volumes.size === 0)
    return yield label.invalid(
      spec,
      'the service has no named local volume. Host paths and anonymous, NFS and plugin volumes are not copied',
    );
  if (isPerNode(spec) || needsSeveralNodes(spec))
    return yield label.invalid(
      spec,
      'a global or per-node service, or one whose replicas need several nodes, has a separate copy of its volumes on each node',
    );
  const hasAnonymous =
    container?.Mounts?.some(({ Type, Source }) => Type === 'volume' && !Source) ||
    (before !== undefined && usesAnonymousVolumes(view, before.id));
  if (hasAnonymous && !isJob(spec))
    yield `the standby of ${spec.Name} leaves out its anonymous volumes, such as the image's VOLUME. A drain takes them along, but they are lost with the node. If they hold data, copy it into a named volume, and mount that there`;
  if ([...view.nodes.all()].filter((node) => satisfiesConstraints(node, placement?.Constraints)).length < 2)
    yield `service ${spec.Name} gets no standby until a second node can run it`;
}

/** Warns that removing the standby label stops the tasks on a drained home. */
function* drainWarning({ view, spec }: Pick<RuleInput, 'view' | 'spec'>): Objections {
  if (isPerNode(spec) || groupWith({ view, spec }).some(asks)) return;
  for (const volume of fixedVolumesOf(spec.TaskTemplate).keys()) {
    const home = homeOf(view, volume)?.node;
    if (home && resolveNode(view, home)?.spec.Availability === 'drain')
      return yield `service ${spec.Name} stops, because ${home.hostname} has its data and is drained. Run "docker node update --availability active ${home.hostname}" or "enxame volume move ${volume} --to NODE"`;
  }
}

/** Rejects an automatic failover that could never happen. */
export function* failoverRule({ view, spec }: RuleInput): Objections {
  const { failover, intervalMs, maxLossMs } = settingsOf(spec).standby;
  const { failover: own, maxLossMs: limit } = serviceLabels.standby;
  if (failover !== 'auto') return;
  if (intervalMs === undefined)
    return yield own.invalid(spec, `it needs a standby. Add the label ${label.name}=1m`);
  if (view.managers().length < managersMin)
    yield own.invalid(spec, 'it needs three managers, so that two can still decide when one node is lost');
  if (maxLossMs < intervalMs + failoverMs)
    yield own.invalid(
      spec,
      `the copy could be too old by the time of a failover. Set ${limit.name} to at least ${formatDuration(intervalMs + failoverMs)}, or shorten the standby's interval`,
    );
  else if (maxLossMs < intervalMs + slowFailoverMs)
    yield `if the daemon on the node of ${spec.Name} is stopped and stays away, the service stops and the copy may be too old to take over. To cover that, set ${limit.name} to at least ${formatDuration(intervalMs + slowFailoverMs)}`;
  if (view.cluster?.unlockKey)
    yield `autolock is on. If service ${spec.Name} runs on a manager that stays locked for a minute after a restart or an upgrade, the standby takes over, and the writes of that time are lost`;
}

/** The spec, and those of the services that share volumes with it, directly or through others. */
export function groupWith({ view, spec }: Pick<RuleInput, 'view' | 'spec'>): ServiceSpec[] {
  const others = new Set(usersOf(view, [...fixedVolumesOf(spec.TaskTemplate).keys()]));
  for (const other of others)
    if (other.spec.Name !== spec.Name)
      for (const next of usersOf(view, localVolumeNames(view, other))) others.add(next);
  return [spec, ...[...others].flatMap((each) => (each.spec.Name === spec.Name ? [] : each.spec))];
}

/** Services that share volumes have one standby, so this warns if one of them asks for none, or may hold up the others. */
export function* sharedStandbyRule({ view, spec }: RuleInput): Objections {
  if (fixedVolumesOf(spec.TaskTemplate).size === 0) return;
  if (!label.isSetOn(spec) && labelledServices(view.services).length === 0) return;
  if (isPerNode(spec)) return;
  const group = groupWith({ view, spec });
  for (const slow of group.filter((each) => graceMsOf(each) > longGraceMs)) {
    const held = group.find((each) => each !== slow && asks(each));
    const known = view.serviceByName(slow.Name);
    const maySave = hasWritableMount(slow.TaskTemplate) || (known && usesAnonymousVolumes(view, known.id));
    if (held !== undefined && maySave && [slow, held].includes(spec))
      yield `if its machine shuts down, ${held.Name} stays down until service ${slow.Name} has stopped, which may take ${formatDuration(graceMsOf(slow))}. Make sure that it exits on its stop signal, or shorten its grace period`;
  }
  const [asker, off] = [group.find(asks), group.find((each) => label.isSetOn(each) && !asks(each))];
  if (asker !== undefined && off !== undefined)
    yield `${label.name}=off has no effect on service ${off.Name}, because it shares a standby with ${asker.Name}. Its volumes are still copied, and it moves with them`;
}
