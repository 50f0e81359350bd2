/** Rejects a backup label that would save nothing, and warns about the data that it leaves out. Pure. */
import { isJob, scaleRangeOf, serviceLabels, settingsOf, type Objections, type RuleInput } from '#libs/model';
import {
  dumpVolumeOf,
  fixedVolumesOf,
  homeOf,
  isPerNode,
  isScheduled,
  needsSeveralNodes,
} from '#libs/orchestrator';
import { targetOf } from '../backup/target-table.js';
import { otherBackersOf } from './connected-volumes.js';
import { locate } from './exclusions.js';
import { schedulesOf } from './schedule.js';

const labels = serviceLabels.backup;

export function* backupRule({ view, spec }: RuleInput): Objections {
  if (settingsOf(spec).backup.schedule === undefined) return;
  yield* schedulesOf(spec).errors;
  const fixed = [...fixedVolumesOf(spec.TaskTemplate)]
    .sort(([, a], [, b]) => Number(b) - Number(a))
    .map(([name]) => name);
  const mounts = spec.TaskTemplate.ContainerSpec?.Mounts ?? [];
  const templated = mounts.filter(
    ({ Type, Source = '' }) =>
      Type === 'volume' && Source.includes('{{') && !/\.Node\.|\.Task\.(ID|Name)/.test(Source),
  );
  if (fixed.length + templated.length === 0)
    return yield labels.schedule.invalid(
      spec,
      'the service has no named local volume. Host paths and anonymous, NFS and plugin volumes are not backed up',
    );
  const isGlobal = (spec.Mode?.Global ?? spec.Mode?.GlobalJob) !== undefined;
  const isPinned = settingsOf(spec).volumes.policy === 'pinned' || fixed.every((name) => homeOf(view, name));
  if (isPerNode(spec) || isGlobal || (fixed.length > 0 && needsSeveralNodes(spec)))
    yield labels.schedule.invalid(
      spec,
      'a global or per-node service, or one whose replicas need several nodes, has a separate copy of its volumes on each node. Use replicas with a volume each, such as data-{{.Task.Slot}}',
    );
  else if (!isPinned && (scaleRangeOf(spec)?.max ?? spec.Mode?.Replicated?.Replicas ?? 1) > 1)
    yield `backups fail while the replicas of ${spec.Name} have separate copies of a volume on several nodes. Add the label ${serviceLabels.volumes.policy.name}=pinned`;
  if (labels.command.isSetOn(spec)) {
    if (isJob(spec) || isScheduled(view, { spec }) || scaleRangeOf(spec)?.min === 0)
      yield labels.command.invalid(
        spec,
        'the command needs a running task, which a job or a service that sleeps does not always have',
      );
    const holder = dumpVolumeOf(view, spec, fixed);
    if (fixed.length > 1)
      yield `the output of ${labels.command.name} is stored as the backup of volume ${holder}. The files in ${fixed.filter((name) => name !== holder).join(', ')} are not backed up`;
  }
  if (!labels.command.isSetOn(spec) || templated.length === 0) yield* sharedDumpObjections(view, spec, fixed);
  for (const path of settingsOf(spec).backup.exclude ?? []) {
    if (labels.command.isSetOn(spec))
      yield `${labels.exclude.name} has no effect on the output of ${labels.command.name}`;
    else if (locate(spec, path) === undefined)
      yield `${labels.exclude.name} has no effect on ${path}, which is not inside a named volume. Use the path in the container`;
  }
  for (const mount of mounts) {
    const { Type, Source = '', Target, ReadOnly } = mount;
    const hasData = !ReadOnly && Type !== 'tmpfs' && Type !== 'image' && !Source.endsWith('.sock');
    if (hasData && !fixed.includes(Source) && !templated.includes(mount))
      yield `the backups of ${spec.Name} leave out ${Target}, which is not a named local volume`;
  }
  if (targetOf(view) === undefined)
    yield `nothing is backed up until the cluster has a backup target: enxame backup target set TARGET`;
}

/**
 * A restore uses a volume's latest backup, so a volume that gets a service's dumps should get no other backups.
 * Stored services may have dumps beside backups of files, so that is a warning here, and a problem in the status.
 */
function* sharedDumpObjections(
  view: RuleInput['view'],
  spec: RuleInput['spec'],
  fixed: readonly string[],
): Objections {
  if (labels.command.isSetOn(spec)) {
    const volume = dumpVolumeOf(view, spec, fixed) ?? '';
    for (const { service, isDump } of otherBackersOf(view, volume, spec.Name)) {
      const reason = `service ${service} already ${isDump ? 'stores its dumps as the backups of' : 'backs up the files of'} volume ${volume}, and a restore would bring back only one of the two. Give ${spec.Name} a writable volume of its own`;
      yield isDump ? labels.command.invalid(spec, reason) : reason;
    }
    return;
  }
  for (const volume of fixed)
    for (const { service, isDump } of otherBackersOf(view, volume, spec.Name)) {
      if (!isDump) continue;
      const other = view.serviceByName(service)!.spec;
      const holder =
        dumpVolumeOf(view, other, [...fixedVolumesOf(other.TaskTemplate).keys()], spec) ?? volume;
      yield fixed.includes(holder) ||
      otherBackersOf(view, holder, service).some((each) => each.service !== spec.Name)
        ? `service ${service} stores its dumps as the backups of volume ${volume}, and a restore would bring back only the dump or the files. Give ${service} a writable volume that no other service backs up`
        : `service ${service} will store its dumps as the backups of volume ${holder}, because ${spec.Name} backs up the files of ${volume}`;
    }
}
