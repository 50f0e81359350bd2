/** The plan's lines that announce a snapshot and what it leaves out, or explain why the user should take one. */
import type { Plan, ServicePlan } from '#libs/compose';
import { isJob, settingsOf } from '#libs/model';

/** `asked` is the command line's choice. If it is undefined, the labels decide. */
export function snapshotAdvice(
  { services, data }: Pick<Plan, 'services' | 'data'>,
  asked: boolean | undefined,
  hasChanges: boolean,
): string[] {
  const volumes = data.filter(
    ({ kind, state, isPerNode }) => kind === 'volume' && state === 'kept' && !isPerNode,
  );
  if (asked === false) return [];
  const left = data
    .filter(
      ({ kind, state, isPerNode }) =>
        (state !== 'new' || kind === 'host-path') && (kind !== 'volume' || isPerNode),
    )
    .map(({ name }) => name);
  if (asked ?? (hasChanges && services.some(({ spec }) => settingsOf(spec).volumes.takesSnapshot)))
    return [
      ...(volumes.length > 0 ? ['A snapshot of the pinned volumes is taken first.'] : []),
      ...(left.length > 0
        ? [`A snapshot covers only pinned volumes, and leaves out ${left.join(', ')}.`]
        : []),
    ];
  if (volumes.length === 0) return [];
  const writes = ({ spec }: ServicePlan): boolean =>
    (spec.TaskTemplate.ContainerSpec?.Mounts ?? []).some(
      ({ Source, ReadOnly }) => !ReadOnly && volumes.some(({ name }) => name === Source),
    );
  const [reason] = services.flatMap((each) => {
    const { action, needsBuild, keepsImage, spec, differences, service } = each;
    if (isJob(spec))
      return (action !== 'unchanged' || needsBuild) && settingsOf(spec).cron.schedule === undefined
        ? `Job ${service.key} will run`
        : [];
    const hasNewImage = needsBuild || (!keepsImage && differences.some(({ field }) => field === 'image'));
    return hasNewImage && writes(each) ? `Service ${service.key} gets another image` : [];
  });
  return reason === undefined
    ? []
    : [`${reason}, and may change the data. With --snapshot, an undo can bring the data back too.`];
}
