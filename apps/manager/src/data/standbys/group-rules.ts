/**
 * What a group with a standby may consist of. Each of these would make a drain or a failover fail, so it is refused. A
 * service that already has the fault gets a warning instead, and the status names the fix. Pure.
 */
import {
  EnxameError,
  isCommandRun,
  isJob,
  serviceLabels,
  settingsOf,
  type ClusterView,
  type Objections,
  type RuleInput,
  type ServiceSpec,
} from '#libs/model';
import {
  dataNodesOf,
  fixedVolumesOf,
  hasStandbyOrLease,
  isPerNode,
  isTransfer,
  labelledServices,
  operationOn,
  promotions,
  standbyOwners,
  systemPaths,
  volumeHomes,
} from '#libs/orchestrator';
import { asks, groupWith } from './standby-rule.js';
import { forbidsFailover, groupsIn } from './volume-groups.js';
import { overlap } from './volume-sets.js';
import { sourceOf } from './volume-sources.js';

const refusal = (message: string): EnxameError => new EnxameError('failed-precondition', message);

const isAuto = (spec: ServiceSpec): boolean => settingsOf(spec).standby.failover === 'auto';

const namesIn = (spec: ServiceSpec | undefined): string[] => [
  ...fixedVolumesOf(spec?.TaskTemplate ?? {}).keys(),
];

export function* groupRule(input: RuleInput): Objections {
  const { view, spec, before } = input;
  const hasMounts = [spec, before?.spec].some((each) => each?.TaskTemplate.ContainerSpec?.Mounts?.length);
  const isConcerned = asks(spec) || (hasMounts && labelledServices(view.services).length > 0);
  if (isCommandRun(spec) || !isConcerned) return;
  const group = isPerNode(spec) ? [] : groupWith(input);
  // Check the whole group if this service asks for the standby, and otherwise only this service.
  const judged = asks(spec) ? group : [spec];
  const others = asks(spec)
    ? [...view.services.all()].flatMap((each) => (each.spec.Name === spec.Name ? [] : each.spec))
    : [];
  for (const each of [spec, ...others]) {
    const copied = [
      ...(asks(spec) ? group.flatMap(namesIn) : []),
      ...(each === spec ? standbyOwners(view).keys() : []),
    ];
    for (const problem of pathMountsOf(each, copied)) yield refusal(problem);
  }
  if (!group.some(asks)) return;
  yield* refuseOtherHomes(view, judged);
  for (const { Name, TaskTemplate } of judged.filter(
    (each) => !isJob(each) && !serviceLabels.cron.schedule.isSetOn(each),
  ))
    for (const { Type, Source = '', ReadOnly } of TaskTemplate.ContainerSpec?.Mounts ?? [])
      if (Type === 'bind' && !ReadOnly && !systemPaths.test(`${Source}/`) && !Source.endsWith('.sock'))
        yield refusal(
          `service ${Name} writes to the host path ${Source}, which a standby cannot copy. Use a named volume, or mount the path read-only`,
        );
  yield* judgeFailoverLabels(input, group);
  yield* judgeNewMembers(input);
}

/**
 * Reports copied volumes that the service mounts by their host path, because a transfer moves only services that mount
 * them by name.
 */
export function pathMountsOf(spec: ServiceSpec, copied: readonly string[]): string[] {
  return (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).flatMap(({ Source = '' }) => {
    const name = /\/volumes\/([\w.-]+)\/_data(\/|$)/.exec(Source)?.[1] ?? '';
    return copied.includes(name) && !namesIn(spec).includes(name)
      ? `service ${spec.Name} mounts volume ${name} through a host path, so it cannot move with the standby. Mount the volume by its name`
      : [];
  });
}

function* refuseOtherHomes(view: ClusterView, specs: readonly ServiceSpec[]): Objections {
  const placed = [...new Set(specs.flatMap(namesIn))]
    .flatMap((name) => dataNodesOf(view, name).map((node) => ({ name, node })))
    .filter(({ name }) => !volumeHomes.rows(view).get(name)?.isShared);
  const first = placed.find(({ name }) => hasStandbyOrLease(view, name)) ?? placed[0];
  for (const { name, node } of placed) {
    const { id, hostname } = first!.node;
    if (node.id === id) continue;
    const isCopied = dataNodesOf(view, name).length > 1;
    yield refusal(
      isCopied
        ? `volume ${name} has separate copies on several nodes, but a standby needs one home. Choose the copy first: enxame volume use ${name} --on NODE`
        : `volume ${name} is on ${node.hostname}, but it would share a standby with volumes on ${hostname}. Move it first: enxame volume move ${name} --to ${hostname}`,
    );
  }
}

function* judgeFailoverLabels({ spec, before }: RuleInput, group: readonly ServiceSpec[]): Objections {
  const { name } = serviceLabels.standby.failover;
  const [auto, manual] = [isAuto, forbidsFailover].map((has) => group.find(has));
  const undecided = group.find((each) => !isAuto(each) && asks(each));
  if (auto === undefined) return;
  if (manual === undefined) {
    if (undecided !== undefined)
      yield `service ${undecided.Name} shares a standby with ${auto.Name}, so it fails over by itself too, and then loses its latest writes`;
    return;
  }
  const conflict = `service ${auto.Name} has ${name}=auto, but shares a standby with ${manual.Name}, which has ${name}=manual, so it cannot fail over by itself. Remove the label from ${manual.Name}, or set both to manual`;
  // Only warn of a change from `auto` to `manual`, because one label must always be enough to stop a failover.
  const isStopping = before !== undefined && isAuto(before.spec) && forbidsFailover(spec);
  if (isAuto(spec) || forbidsFailover(spec)) yield isStopping ? conflict : refusal(conflict);
}

function* judgeNewMembers({ view, spec, before }: RuleInput): Objections {
  const own = { volumes: namesIn(spec) };
  const [group, second] = groupsIn(view).filter((each) => overlap(each, own));
  if (group === undefined) return;
  // A deployment creates its services one by one, and says beforehand which volumes belong together.
  const announced = {
    volumes: group.services.flatMap((each) => settingsOf(each.spec).volumes.together ?? []),
  };
  if (second !== undefined && !overlap(second, announced) && hasStandbyOrLease(view, second.volumes[0]!))
    return yield refusal(
      `service ${spec.Name} would join the standbys of ${group.owner.spec.Name} and ${second.owner.spec.Name}, and neither could fail over until they are one. First set ${serviceLabels.standby.intervalMs.name}=off on one of them`,
    );
  const added = own.volumes.find(
    (name) => !group.volumes.includes(name) && !namesIn(before?.spec).includes(name),
  );
  if (added === undefined) return;
  const source = sourceOf(view, group.volumes);
  const isPromoted = [...promotions.rows(view).all()].some(
    (each) => each.state === 'running' && overlap(each, group),
  );
  const operation = isPromoted
    ? 'promotion'
    : group.volumes.map((name) => operationOn(view, name)).find((each) => each && isTransfer(each));
  if (source.state === 'down' || operation !== undefined)
    yield refusal(
      `volume ${added} cannot join the standby of ${group.volumes.join(', ')} ${operation ? `until the ${operation} has ended` : `while ${source.home!.hostname} is down. Bring that node back, or promote the standby first`}`,
    );
  else
    yield `volume ${added} is not in the standby until a task has used it and a round has copied it. If the home is lost before then, the services may have to wait for you, even with an automatic failover`;
}
